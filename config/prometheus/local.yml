# Scrapes the closed node on this server; see docs/run/service.md. alerts.yml and diseq.token are beside this file.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yml

# To be notified, run an Alertmanager and uncomment this line.
#alerting: { alertmanagers: [{ static_configs: [{ targets: ["127.0.0.1:9093"] }] }] }

scrape_configs:
  - job_name: diseq
    authorization: { credentials_file: diseq.token }
    static_configs:
      - targets: ["127.0.0.1:8080"]
