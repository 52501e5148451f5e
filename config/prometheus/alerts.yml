# What an operator should be told. docs/run/watch.md says what to do for each.
groups:
  - name: diseq-chain
    rules:
      - alert: DiseqNodeDown
        expr: up{job="diseq"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: DiseqChainStalled
        # Messages wait, and nothing becomes final: a quorum is missing or cannot talk.
        expr: diseq_pool_messages > 0 and increase(diseq_chain_final_height[2m]) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} holds messages, and no block became final for two minutes"
      - alert: DiseqNoQuorum
        expr: diseq_network_connected_power < diseq_network_quorum_power
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is connected to less power than a quorum"
      - alert: DiseqNodeBehind
        expr: diseq_sync_blocks_behind > 10
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} blocks behind its peers"
      - alert: DiseqNotReady
        expr: diseq_node_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not ready; /health/ready says why"
      - alert: DiseqSlowFinality
        expr: >-
          histogram_quantile(0.9, sum by (le, instance) (rate(diseq_batch_finality_seconds_bucket[5m]))) > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Batches take {{ $value | humanizeDuration }} to be final on {{ $labels.instance }}"

  - name: diseq-validators
    rules:
      - alert: DiseqNotSigning
        # It should vote and does not: its signing record is missing, older than the database, or waits after an import.
        expr: diseq_node_info{validator!="none"} * on (instance) group_left () diseq_node_signing == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is validator {{ $labels.validator }} and signs nothing"
      - alert: DiseqKeyUsedElsewhere
        # It stopped signing by itself, and stays silent until its operator decides.
        expr: diseq_node_key_used_elsewhere == 1
        labels: { severity: critical }
        annotations:
          summary: "Another process signs with the validator key of {{ $labels.instance }}"
      - alert: DiseqClockOff
        # Honest machines differ by less than the ten seconds from which on a node warns.
        expr: diseq_node_warning{code=~"clock-.*"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong ({{ $labels.code }})"
      - alert: DiseqGenesisTime
        expr: diseq_node_warning{code=~"genesis-.*"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The genesis of {{ $labels.instance }} has a wrong time ({{ $labels.code }})"
      - alert: DiseqPeerOpen
        expr: diseq_node_warning{code="open-peer"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A peer of the permissioned node {{ $labels.instance }} accepts connections from anybody"
      - alert: DiseqDelaysNearBound
        expr: diseq_node_warning{code="delays-near-bound"} == 1
        labels: { severity: warning }
        annotations:
          summary: "Messages of {{ $labels.instance }} take more than half of the delay that genesis allows"
      - alert: DiseqDelaysAboveBound
        # Two blocks of one height could become final.
        expr: diseq_node_warning{code="delays-above-bound"} == 1
        labels: { severity: critical }
        annotations:
          summary: "Messages of {{ $labels.instance }} take longer than genesis allows"
      - alert: DiseqOutdated
        expr: diseq_node_warning{code="outdated"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} runs a release that does not know the chain's rules"
      - alert: DiseqForked
        expr: diseq_chain_forked == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} met two final blocks of one height and has stopped"
      - alert: DiseqSignatureRefused
        # The guard against signing twice had to hold: two processes with one key, or a bug.
        expr: increase(diseq_consensus_signatures_refused_total[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "The signing record of {{ $labels.instance }} refused {{ $value }} signatures"
      - alert: DiseqValidatorCaught
        expr: diseq_consensus_evidence_validators > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} holds evidence against {{ $value }} validators; see /v1/evidence"
      - alert: DiseqValidatorAbsent
        expr: >-
          rate(diseq_consensus_missed_commitments_total[5m])
          > on (instance) group_left () 0.5 * sum by (instance) (rate(diseq_chain_blocks_total[5m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Validator {{ $labels.validator }} is missing from most blocks that {{ $labels.instance }} sees"
      - alert: DiseqLeadersFail
        expr: rate(diseq_consensus_timeouts_total{timer="view"}[5m]) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Views of {{ $labels.instance }} end without a block more than once in twenty seconds"

  - name: diseq-resources
    rules:
      - alert: DiseqPoolNearlyFull
        expr: diseq_pool_size_bytes > 0.8 * diseq_pool_limit_bytes
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The pool of {{ $labels.instance }} is over 80 % full; soon it answers 503"
      - alert: DiseqDiskNearlyFull
        expr: diseq_storage_free_bytes < 2 * 1024 ^ 3 or diseq_storage_days_left < 3
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full; the node stops when a write fails"
      - alert: DiseqSlowDisk
        expr: >-
          histogram_quantile(0.9, sum by (le, instance, file)
          (rate(diseq_storage_write_seconds_bucket{sync="true"}[5m]))) > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Synced writes to {{ $labels.file }} of {{ $labels.instance }} take {{ $value | humanizeDuration }}"
      - alert: DiseqEventLoopLag
        expr: nodejs_eventloop_lag_p99_seconds > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is held up for {{ $value | humanizeDuration }} at a time: too little CPU"
      - alert: DiseqHeapGrows
        expr: nodejs_heap_size_used_bytes > 1.5e9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B of heap"
      - alert: DiseqPeersMisbehave
        expr: diseq_network_lowest_score < -10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A peer of {{ $labels.instance }} has the gossip score {{ $value }}"
      - alert: DiseqServerErrors
        expr: sum by (instance, route) (rate(diseq_http_requests_total{status="500"}[5m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} answers 500 on {{ $labels.route }}; its log says why"
