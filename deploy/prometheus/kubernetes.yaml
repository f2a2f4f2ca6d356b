# Use this in place of prometheus.yaml on Kubernetes. It finds all pods, also autoscaled and unready ones, through the headless service.
rule_files: [rules.yaml]
scrape_configs:
  - job_name: kv
    scheme: https
    tls_config: { ca_file: ca.pem }
    authorization: { credentials_file: token }
    dns_sd_configs:
      - names: [_kv._tcp.kv.default.svc]
    relabel_configs:
      # DNS appends the cluster's domain to each name, and the certificates do not have it.
      - source_labels: [__address__]
        regex: '(.+?\.svc)\..+(:\d+)'
        replacement: '$1$2'
        target_label: __address__
