{{- $monitoring := .Values.monitoring }}
{{- $job := printf "capstan/%s/%s" .Release.Namespace (include "capstan.name" .) }}
{{- $installed := "file:///usr/share/doc/capstan" }}
{{- $manual := $monitoring.manualUrl | default $installed }}
{{- if $monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "capstan.metadata" (list . "" $monitoring.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "capstan.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: 15s
      {{- with include "capstan.metricsToken" . }}
      authorization: { credentials: {{ . }} }
      {{- end }}
      # The rules look for "capstan" in the job, and follow an instance across restarts, which change its address.
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ quote $job }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_name], separator: / }
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "capstan.metadata" (list . "-pods" $monitoring.labels) | nindent 2 }}
spec:
  groups:
    - name: capstan-pods
      rules:
        # A pod without an address is no target, so CapstanDown does not see it.
        - alert: CapstanPodMissing
          expr: {{ printf "(count(up{job=%q}) or vector(0)) < %s" $job (include "capstan.pods" .) | quote }}
          for: 3m
          labels: { severity: page, job: {{ quote $job }}, namespace: {{ quote .Release.Namespace }} }
          annotations:
            summary: A pod of {{ .Release.Namespace }}/{{ include "capstan.name" . }} is missing
            description: "`kubectl describe pod` says what it waits for. Never delete a pod by force while its machine may still run it."
            runbook_url: {{ printf "{{ or $externalLabels.manual %q }}/KUBERNETES.md#monitoring" $manual | quote }}
{{- end }}

{{- if $monitoring.rules }}
{{- $rules := .Files.Get "files/alerts.yml" | replace $installed $manual | fromYaml }}
{{- if not $rules.groups }}
{{- fail "files/alerts.yml of the chart has no rules: it must be a link to the handbook's alerts.yml, or a copy of it" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "capstan.metadata" (list . "" $monitoring.labels) | nindent 2 }}
spec:
  {{- toYaml $rules | nindent 2 }}
{{- end }}

{{- if $monitoring.dashboards }}
{{- $dashboards := .Files.Glob "files/grafana/*.json" }}
{{- if not $dashboards }}
{{- fail "files/grafana of the chart has no dashboards: it must be a link to the manual's grafana directory, or a copy of it" }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "capstan.metadata" (list . "-dashboards" (dict "grafana_dashboard" "1")) | nindent 2 }}
data:
  {{- /* The sidecar puts the files of all ConfigMaps into one folder. */}}
  {{- range $file, $_ := $dashboards }}
  capstan-{{ base $file }}: {{ $.Files.Get $file | toJson }}
  {{- end }}
{{- end }}
