{{- define "capstan.name" -}}
{{ .Values.name | default .Release.Name }}
{{- end }}

{{/* Without the form: a node becomes a group on the same volume. */}}
{{- define "capstan.selector" -}}
app.kubernetes.io/name: capstan
app.kubernetes.io/instance: {{ include "capstan.name" . | quote }}
{{- end }}

{{- define "capstan.labels" -}}
{{ include "capstan.selector" . }}
app.kubernetes.io/component: {{ .Values.form }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The metadata of an object. Takes the root, what follows the name, and optionally further labels. */}}
{{- define "capstan.metadata" -}}
{{- $root := first . -}}
name: {{ print (include "capstan.name" $root) (index . 1) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- $own := include "capstan.labels" $root | fromYaml }}
  {{- merge $own (slice . 2 | first | default dict) | toYaml | nindent 2 }}
{{- end }}

{{- define "capstan.pods" -}}
{{ eq .Values.form "standby" | ternary .Values.standby.pods 1 | int }}
{{- end }}

{{/* What is equal for two pods of one operator, as far as the chart can know. Empty for an observer and a signer. */}}
{{- define "capstan.operator" -}}
{{- if has .Values.form (list "node" "standby") }}
{{- .Values.secrets.operatorKey | default (dig "operator" "public_key" "" .Values.config) | trim | sha256sum | trunc 32 }}
{{- end }}
{{- end }}

{{/* Where servers listen. Unlike that for peers, a server on :: takes IPv4 too. */}}
{{- define "capstan.anyAddress" -}}
{{- $p2p := .Values.config.p2p | default dict }}
{{- if or (has "IPv6" (.Values.ipFamilies | default list)) $p2p.listen_ipv6 (contains ":" (toString $p2p.listen)) }}::{{ else }}0.0.0.0{{ end }}
{{- end }}

{{/* For the spec of a Service. Its first family cannot be changed, so none is named unasked. */}}
{{- define "capstan.families" -}}
{{- if .Values.ipFamilies }}
  ipFamilies: {{ toJson .Values.ipFamilies }}
  ipFamilyPolicy: {{ eq (len .Values.ipFamilies) 2 | ternary "RequireDualStack" "SingleStack" }}
{{- else if eq (include "capstan.anyAddress" .) "::" }}
  ipFamilyPolicy: PreferDualStack
{{- end }}
{{- end }}

{{/* With a default of its own, since `--reuse-values` brings none for values that are newer than the release. */}}
{{- define "capstan.nodePorts" -}}
{{ .Values.p2p.nodePortRange | default (list 30000 32767) | toJson }}
{{- end }}

{{/* The sections of the node's configuration: `config` over the chart's defaults, and the paths of what is mounted. */}}
{{- define "capstan.config" -}}
{{- $isNodePort := eq .Values.p2p.expose "NodePort" }}
{{- $any := include "capstan.anyAddress" . }}
{{- $config := dict
  "p2p" (dict "tcp_port" ($isNodePort | ternary 30013 13001) "udp_port" ($isNodePort | ternary 30012 12001))
  "api" (dict "port" 16000)
  "metrics" (dict "listen" $any "port" 15000) }}
{{- if has "IPv6" (.Values.ipFamilies | default list) }}
{{- $_ := set $config.p2p (has "IPv4" .Values.ipFamilies | ternary "listen_ipv6" "listen") "::" }}
{{- end }}
{{- if .Values.api.from }}
{{- $_ := set $config.api "listen" $any }}
{{- end }}
{{- $secrets := .Values.secrets }}
{{- if $secrets.operatorKey }}
{{- $_ := set $config "operator" (dict "key_file" "operator.json" "password_file" "operator.pass") }}
{{- end }}
{{- if $secrets.signerTls }}
{{- $_ := set $config "signer" (dict "ca_file" "signer/ca.crt" "cert_file" "signer/tls.crt" "key_file" "signer/tls.key") }}
{{- end }}
{{- if $secrets.etcdTls }}
{{- $_ := set $config "standby" (dict "ca_file" "etcd/ca.crt" "cert_file" "etcd/tls.crt" "key_file" "etcd/tls.key") }}
{{- end }}
{{- if $secrets.dkgTls }}
{{- $_ := set $config "dkg" (dict "listen" $any "port" ($isNodePort | ternary 30030 3030) "tls_cert_file" "dkg/tls.crt" "tls_key_file" "dkg/tls.key" "results_dir" "/var/lib/capstan/ceremonies") }}
{{- end }}
{{- if $secrets.apiTls }}
{{- $_ := merge $config.api (dict "tls_cert_file" "api/tls.crt" "tls_key_file" "api/tls.key") }}
{{- end }}
{{- if $secrets.apiToken }}
{{- $_ := merge $config.api (dict "token_file" "api/token" "require_token" true) }}
{{- end }}
{{- range $section, $settings := omit .Values.config "ca_file" }}
{{- $merged := get $config $section | default dict }}
{{- range $key, $value := $settings }}
{{- if not (kindIs "invalid" $value) }}
{{- $_ := set $merged $key $value }}
{{- end }}
{{- end }}
{{- $_ := set $config $section $merged }}
{{- end }}
{{- $listed := $config.api.allowed_hosts | default list }}
{{- $listed = kindIs "slice" $listed | ternary $listed (toString $listed | nospace | splitList ",") }}
{{- $_ := set $config.api "allowed_hosts" (concat $listed (include "capstan.hosts" . | fromJsonArray)) }}
{{- toJson $config }}
{{- end }}

{{/* The names of the Services and the pods, under which the API and the metrics answer. The cluster's domain is not known: the API gets the usual one. */}}
{{- define "capstan.hosts" -}}
{{- $name := include "capstan.name" . }}
{{- $headless := print $name "-pods" }}
{{- $short := list $headless }}
{{- /* All that a group can have: were these to follow standby.pods, a change of it would restart the active pod. */}}
{{- range until (eq .Values.form "standby" | ternary 9 1) }}
{{- $short = append $short (printf "%s-%d.%s" $name . $headless) }}
{{- end }}
{{- $namespace := print "." .Release.Namespace }}
{{- $suffixes := list "" $namespace (print $namespace ".svc") }}
{{- if .Values.api.from }}
{{- $short = prepend $short $name }}
{{- $suffixes = append $suffixes (print $namespace ".svc.cluster.local") }}
{{- end }}
{{- $hosts := list }}
{{- range $host := $short }}
{{- range $suffixes }}
{{- $hosts = append $hosts (print $host .) }}
{{- end }}
{{- end }}
{{- toJson $hosts }}
{{- end }}

{{/* The Secret and the key of the token that the metrics port demands; empty if it demands none that the chart can see. */}}
{{- define "capstan.metricsToken" -}}
{{- $api := (include "capstan.config" . | fromJson).api }}
{{- $file := $api.token_file | default "" }}
{{- if eq (toString $api.require_token) "false" }}
{{- else if and .Values.secrets.apiToken (eq $file "api/token") }}
{{- dict "name" .Values.secrets.apiToken "key" "token" | toJson }}
{{- else if and .Values.secrets.files (hasPrefix "/run/secrets/capstan/" $file) }}
{{- dict "name" .Values.secrets.files "key" (base $file) | toJson }}
{{- end }}
{{- end }}

{{/* One value. Helm's toToml would write whole numbers with a fraction. */}}
{{- define "capstan.toml" -}}
{{- $parts := list }}
{{- if kindIs "map" . }}
{{- range $key, $value := . }}
{{- $parts = append $parts (printf "%s = %s" $key (include "capstan.toml" $value)) }}
{{- end }}
{{- printf "{ %s }" (join ", " $parts) }}
{{- else if kindIs "slice" . }}
{{- range . }}
{{- $parts = append $parts (include "capstan.toml" .) }}
{{- end }}
{{- printf "[%s]" (join ", " $parts) }}
{{- else if kindIs "invalid" . }}
{{- fail "config has an empty entry in a list: remove it, or put it in quotes" }}
{{- else if and (kindIs "float64" .) (ge (float64 .) 9007199254740992.0) }}
{{- fail (printf "config has a number of about %.0f, which Helm has rounded: put it in quotes" .) }}
{{- else }}
{{- toRawJson . }}
{{- end }}
{{- end }}

{{/* The content of the ConfigMap. External addresses are left to variables, which can differ between pods. */}}
{{- define "capstan.files" -}}
{{- $files := deepCopy .Values.files }}
{{- if ne .Values.form "signer" }}
{{- $config := include "capstan.config" . | fromJson }}
{{- $_ := set $config "p2p" (omit $config.p2p "external_address" "external_address_ipv6") }}
{{- $lines := list }}
{{- with .Values.config.ca_file }}
{{- $lines = append $lines (printf "ca_file = %s" (toRawJson .)) }}
{{- end }}
{{- range $section, $settings := $config }}
{{- $lines = append $lines (printf "[%s]" $section) }}
{{- range $key, $value := $settings }}
{{- $lines = append $lines (printf "%s = %s" $key (include "capstan.toml" $value)) }}
{{- end }}
{{- $lines = append $lines "" }}
{{- end }}
{{- $_ := set $files "capstan.toml" (join "\n" $lines) }}
{{- end }}
{{- toYaml $files }}
{{- end }}

{{/* The ports that strangers use: `port` in the pod, `outer` in front of it. An external port that can be no NodePort is a router's. */}}
{{- define "capstan.publicPorts" -}}
{{- $config := include "capstan.config" . | fromJson }}
{{- $range := include "capstan.nodePorts" . | fromJsonArray }}
{{- range $protocol := list "tcp" "udp" }}
{{- $port := get $config.p2p (print $protocol "_port") | int }}
{{- $told := get $config.p2p (print "external_" $protocol "_port") | int }}
{{- $isNodePort := and (eq $.Values.p2p.expose "NodePort") (ge $told (first $range | int)) (le $told (last $range | int)) }}
- { name: p2p-{{ $protocol }}, protocol: {{ upper $protocol }}, port: {{ $port }}, outer: {{ $isNodePort | ternary $told $port }} }
{{- end }}
{{- if .Values.secrets.dkgTls }}
- { name: dkg, protocol: TCP, port: {{ int $config.dkg.port }}, outer: {{ int $config.dkg.port }} }
{{- end }}
{{- end }}
