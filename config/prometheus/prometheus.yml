# Scrapes the four nodes of compose.yaml. For your own network, list its nodes' HTTP addresses as targets.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: diseq
    metrics_path: /metrics
    # Nodes with accounts need a token. Create the file beside this one, and uncomment the last line:
    #   diseq accounts add prometheus --monitor --of self > diseq.token
    #authorization: { credentials_file: diseq.token }
    static_configs:
      - targets:
          - node0:8080
          - node1:8080
          - node2:8080
          - node3:8080
