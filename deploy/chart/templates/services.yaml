{{- /* Each leads to pods that are not ready too: a node needs peers to become ready, and keeps them while it drains. */}}
{{- $name := include "capstan.name" . }}
{{- $isSigner := eq .Values.form "signer" }}
{{- $config := include "capstan.config" . | fromJson -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "capstan.metadata" (list . "-pods") | nindent 2 }}
spec:
  {{- include "capstan.families" $ }}
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "capstan.selector" . | nindent 4 }}
  {{- if not $isSigner }}
  ports:
    - { name: metrics, port: {{ $config.metrics.port }}, targetPort: metrics }
  {{- end }}

{{- if or $isSigner .Values.api.from }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "capstan.metadata" (list . "") | nindent 2 }}
spec:
  {{- include "capstan.families" $ }}
  publishNotReadyAddresses: true
  selector:
    {{- include "capstan.selector" . | nindent 4 }}
  ports:
    {{- if $isSigner }}
    - { name: signer, port: 16100, targetPort: signer }
    {{- else }}
    - { name: api, port: {{ $config.api.port }}, targetPort: api }
    {{- end }}
{{- end }}

{{- $p2p := .Values.p2p }}
{{- if and (not $isSigner) (has $p2p.expose (list "NodePort" "LoadBalancer")) }}
{{- /* One NodePort serves a group, since a machine passes it on to its own pod only. */}}
{{- $isEach := eq $p2p.expose "LoadBalancer" }}
{{- range $index := until ($isEach | ternary (include "capstan.pods" . | int) 1) }}
{{- $pod := printf "%s-%d" $name $index }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "capstan.metadata" (list $ ($isEach | ternary (printf "-%d-p2p" $index) "-p2p")) | nindent 2 }}
  {{- with $p2p.annotations }}
  annotations:
    {{- toYaml . | replace "$(POD_NAME)" $pod | nindent 4 }}
  {{- end }}
spec:
  {{- include "capstan.families" $ }}
  type: {{ $p2p.expose }}
  # Peers are scored and limited by their addresses, which this keeps.
  externalTrafficPolicy: Local
  publishNotReadyAddresses: true
  {{- if and $isEach $p2p.loadBalancerClass }}
  loadBalancerClass: {{ quote $p2p.loadBalancerClass }}
  {{- end }}
  {{- if and $isEach (lt $index (len $p2p.loadBalancerIPs)) }}
  loadBalancerIP: {{ index $p2p.loadBalancerIPs $index | quote }}
  {{- end }}
  selector:
    {{- include "capstan.selector" $ | nindent 4 }}
    {{- if $isEach }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
    {{- end }}
  ports:
    {{- range include "capstan.publicPorts" $ | fromYamlArray }}
    - { name: {{ .name }}, protocol: {{ .protocol }}, port: {{ .port }}, targetPort: {{ .name }}{{ if not $isEach }}, nodePort: {{ .outer }}{{ end }} }
    {{- end }}
{{- end }}
{{- end }}
