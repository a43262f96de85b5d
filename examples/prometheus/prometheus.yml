# Scrapes a preforkd server that was started with --status 8001.

global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: preforkd
    static_configs:
      - targets: ["localhost:8001"]
