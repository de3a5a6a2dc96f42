# Scrapes one Stardust cluster. File names are relative to this file. See docs/guides/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Use one job per cluster. The alert rules expect job names that start with "stardust".
  - job_name: stardust
    authorization:
      credentials_file: stardust.token # the output of: stardust cluster metrics-token
    # For a cluster without TLS, remove scheme and tls_config.
    scheme: https
    tls_config:
      ca_file: authority.pem # from the data directory of any node
    static_configs:
      # List every node, with the address that 'stardust node ls' shows.
      - targets: ["127.0.0.1:7700"]
