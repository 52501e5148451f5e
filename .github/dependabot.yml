version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ['*']

  - package-ecosystem: npm
    directory: /
    schedule:
      interval: monthly
    groups:
      # These depend on each other's versions. CONTRIBUTING.md says what to recheck.
      libp2p:
        patterns: [libp2p, '@libp2p/*', '@chainsafe/*', '@multiformats/*']
      development:
        dependency-type: development

  - package-ecosystem: pip
    directory: /python
    schedule:
      interval: monthly
    # A library keeps its lower bounds.
    versioning-strategy: increase-if-necessary
