name: Bug report
description: Something does not work as the manual says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report vulnerabilities privately, under *Security → Report a vulnerability*. Never attach keys or tokens.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: Commands or a short program. For the simulator or a test, include the seed.
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: The output of `diseq --version`, the version of Node or Python, and the operating system.
    validations:
      required: true
  - type: textarea
    id: output
    attributes:
      label: Status and logs
      description: For a node, the output of `diseq status` and the log around the failure.
      render: text
