groups:
  - name: weft
    rules:
      - alert: WeftDoesNotAnswer
        expr: up{job="weft"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: weftd on {{ $labels.instance }} does not answer
          action: Look at the host and at weftd's log. Containers run on without weftd.
      - alert: WeftDoctorFoundError
        expr: weft_doctor_findings{severity="error"} > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.code }} on {{ $labels.instance }}"
          action: Run 'weft doctor' there. It names the cause and the remedy.
      # Warnings include a failed job and a database that runs on an empty volume.
      - alert: WeftDoctorFoundWarning
        expr: weft_doctor_findings{severity="warning"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.code }} on {{ $labels.instance }}"
          action: Run 'weft doctor' there. It names the cause and the remedy.
      - alert: WeftServiceLacksTasks
        expr: max by (service) (weft_service_tasks_wanted - weft_service_tasks_running) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} lacks {{ $value }} tasks"
          action: Run 'docker service ps --no-trunc {{ $labels.service }}'.
      - alert: WeftNodeDown
        expr: max(swarm_manager_nodes{state="down"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes of the swarm are down"
          action: Run 'docker node ls' on a manager.
      - alert: WeftRulesAreRemoved
        expr: sum by (instance) (increase(weft_drift_repairs_total[10m])) > 5
        labels: { severity: warning }
        annotations:
          summary: Something on {{ $labels.instance }} keeps removing Weft's rules or links
          action: weftd's log names them. It is often a firewall that is reloaded.
      - alert: WeftKeysAreOld
        expr: weft_data_key_age_seconds > 13 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has had no new keys for encrypted networks for 13 hours"
          action: Run 'docker info' there, to see whether it reaches a manager.
      - alert: WeftIsLate
        expr: nodejs_eventloop_lag_p99_seconds{job="weft"} > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: weftd on {{ $labels.instance }} gets too little processor time
          action: Give the host fewer tasks, or weftd a higher priority.
      - alert: WeftNetworkIsNearlyFull
        expr: max by (network) (weft_network_addresses_used_ratio) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Network {{ $labels.network }} has given away {{ $value | humanizePercentage }} of its addresses"
          action: Without an address no task starts. Create a network with a larger subnet and move services there.
      # A link is also silent while its other host is down.
      - alert: WeftLinkHasProblem
        expr: time() - weft_link_problem_start_timestamp_seconds{problem!="silent"} > 120
        labels: { severity: warning }
        annotations:
          summary: "The link from {{ $labels.instance }} to {{ $labels.peer }} has a problem: {{ $labels.problem }}"
          action: Run 'weft doctor --links' on a manager. It tells a bad host from a bad link.
      - alert: WeftTableIsNearlyFull
        expr: weft_conntrack_used_ratio > 0.8 or weft_neighbours_used_ratio > 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A table of the kernel on {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          action: Run 'weft doctor' there. It names the setting.
      # A node renews its certificate, which is valid for 90 days, when 18 days are left at the latest.
      - alert: WeftCertificateEnds
        expr: weft_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.kind }} certificate on {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          action: Run 'docker info' there, to see whether it reaches a manager. Of the root, run 'docker swarm ca --rotate'.
      - alert: WeftHttpCertificateEnds
        expr: max by (host) (weft_http_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.host }} ends in {{ $value | humanizeDuration }}"
          action: Run 'weft http status' on a manager. It says why it is not renewed.
