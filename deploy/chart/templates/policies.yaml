{{- if or (eq .Values.form "signer") .Values.api.from }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "capstan.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "capstan.selector" . | nindent 6 }}
  {{- if eq .Values.form "signer" }}
  # It connects to nothing.
  policyTypes: [Ingress, Egress]
  ingress:
    - from: {{ toJson .Values.signer.from }}
      ports: [{ port: signer }]
  {{- else }}
  policyTypes: [Ingress]
  ingress:
    - from: {{ toJson .Values.api.from }}
      ports: [{ port: api }]
    - ports:
        - { port: metrics }
        {{- range include "capstan.publicPorts" . | fromYamlArray }}
        - { port: {{ .port }}, protocol: {{ .protocol }} }
        {{- end }}
  {{- end }}
{{- end }}

{{- /* A budget for a single pod would keep its machine from ever being drained. */}}
{{- if gt (include "capstan.pods" . | int) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "capstan.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "capstan.selector" . | nindent 6 }}
{{- end }}
