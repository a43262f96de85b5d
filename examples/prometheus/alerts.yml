# Alerts for the servers in the `preforkd` job.

groups:
  - name: preforkd
    rules:
      - alert: PreforkdGone
        expr: up{job="preforkd"} == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: "Check whether the parent is running: preforkd list"

      - alert: PreforkdOverloaded
        expr: preforkd_overloaded == 1
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "Connections are queuing at {{ $labels.instance }} because every slot is taken"
          description: "See what the kids are doing: preforkd ctl kids"

      - alert: PreforkdKidsCrash
        expr: increase(preforkd_crashes_total[5m]) >= 3
        labels:
          severity: page
        annotations:
          summary: "Kids on {{ $labels.instance }} keep crashing or failing to start"
          description: "See the app's last error: preforkd ctl status"

      - alert: PreforkdLosesConnections
        expr: increase(preforkd_connections_lost_total[5m]) > 0
        labels:
          severity: page
        annotations:
          summary: "Kids on {{ $labels.instance }} died with open connections"
          description: "See which kids died and why: preforkd ctl events lost kill gone"

      - alert: PreforkdKillsKids
        expr: sum by (instance, reason) (increase(preforkd_kills_total[10m])) > 3
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} is repeatedly killing kids: {{ $labels.reason }}"
          description: "See which connection each kid was serving: preforkd ctl events kill"

      - alert: PreforkdReloadFailed
        expr: increase(preforkd_reloads_total{result="failed"}[15m]) > 0
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} is still running the old code because a reload failed"
          description: "See the reason: preforkd ctl status"
