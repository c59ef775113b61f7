# Scrapes the local cluster of `bin/millrace cluster up`. For another cluster, change the targets.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: millrace # The alerts and the dashboard use this name.
    static_configs:
      - targets: ["127.0.0.1:19901", "127.0.0.1:19902", "127.0.0.1:19903"]
