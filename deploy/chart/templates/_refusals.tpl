{{/* What values.schema.json cannot say in words. The node checks the rest of its configuration when it starts. */}}
{{- define "capstan.refusals" -}}
{{- $form := .Values.form }}
{{- $config := .Values.config }}
{{- $secrets := .Values.secrets }}
{{- $faults := list }}

{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$" (include "capstan.name" .)) }}
{{- $faults = append $faults "the release's name does not fit Services and pods: set name to at most 45 small letters, digits and dashes, with a letter first" }}
{{- end }}
{{- if or (hasKey .Values "replicas") (hasKey .Values "replicaCount") }}
{{- $faults = append $faults "there are no replicas: two pods of one operator can get its validators slashed. For a standby machine, use form: standby" }}
{{- end }}
{{- if not (and .Values.image.repository (or .Values.image.tag .Values.image.digest)) }}
{{- $faults = append $faults "no image is published: push the one that scripts/package makes, and set image.repository and image.tag or image.digest" }}
{{- end }}
{{- if or (regexMatch "://|@|\\s" (toString .Values.image.repository)) (and .Values.image.tag (regexMatch ":[^/]*$" (toString .Values.image.repository))) }}
{{- $faults = append $faults "image.repository has a scheme, a tag or a digest: write it as registry.example/capstan, and set image.tag or image.digest" }}
{{- end }}
{{- range $kind, $amounts := pick (.Values.resources | default dict) "requests" "limits" }}
{{- if regexMatch "^([0-9.]+m|[1-9][0-9]{0,5})$" (get ($amounts | default dict) "memory" | toString) }}
{{- $faults = append $faults (printf "resources.%s.memory is in bytes or thousandths of one: write Mi or Gi" $kind) }}
{{- end }}
{{- end }}
{{- if and (eq (toString .Values.antiAffinityTopology) "kubernetes.io/hostname") (ne $form "standby") (dig "podAffinity" "requiredDuringSchedulingIgnoredDuringExecution" "" .Values.affinity) }}
{{- $faults = append $faults "with this antiAffinityTopology, no machine would meet a required podAffinity: make it a preferred one" }}
{{- end }}
{{- if not (or (dig "network" "name" "" $config) (dig "network" "file" "" $config)) }}
{{- $faults = append $faults "no network: set config.network.name to mainnet, hoodi or sepolia" }}
{{- end }}
{{- with dig "network" "file" "" $config }}
{{- if not (hasKey $.Values.files .) }}
{{- $faults = append $faults (printf "config.network.file is %s, which is not among files: put its text there" .) }}
{{- end }}
{{- end }}

{{- $own := dict
  "operator.key_file" "secrets.operatorKey" "operator.password_file" "secrets.operatorKey"
  "signer.ca_file" "secrets.signerTls" "signer.cert_file" "secrets.signerTls" "signer.key_file" "secrets.signerTls"
  "dkg.tls_cert_file" "secrets.dkgTls" "dkg.tls_key_file" "secrets.dkgTls"
  "signer.socket" "config.signer.address" "p2p.key_file" "the volume" "standby.name" "the pod's name" }}
{{- /* The node refuses an unknown setting too, but only once its working pod is gone. A checkout without links has no list. */}}
{{- $known := .Files.Get "files/settings.txt" }}
{{- $renamed := dict
  "safety.second_copy" (dict "true" "detect_duplicate_instance: true" "false" "detect_duplicate_instance: false")
  "safety.slashing_brake" (dict "true" "slashing_brake_release: manual" "false" "slashing_brake_release: automatic") }}
{{- $texts := "(graffiti|digest|name|version|serve_last|acknowledged|address|address_ipv6|listen|listen_ipv6|_file|_dir|url|urls|sources|hosts|bootnodes|trusted_peers|auth_data|public_keys)" }}
{{- range $section, $settings := omit $config "ca_file" }}
{{- range $key, $value := $settings }}
{{- $setting := printf "%s.%s" $section $key }}
{{- with get $own $setting }}
{{- $faults = append $faults (printf "config.%s cannot be set: %s takes its place" $setting .) }}
{{- end }}
{{- $json := toRawJson $value }}
{{- $line := dig $setting (toString $value | lower) "" $renamed }}
{{- if $line }}
{{- $faults = append $faults (printf "config.%s is not a known setting: write `%s` instead" $setting $line) }}
{{- else if and (contains "* `data_dir`" $known) (ne $json "null") (not (contains (printf "* `%s`" $setting) $known)) }}
{{- $faults = append $faults (printf "config.%s is not a known setting: see SETTINGS.md for its spelling and section" $setting) }}
{{- end }}
{{- if regexMatch (print $texts `":(\[("[^"]*",)*)?(true|false|-?[0-9])`) (toRawJson (dict $key $value)) }}
{{- $faults = append $faults (printf "config.%s has a text that YAML has read as a number, or as true or false: put it in quotes, or use --set-string" $setting) }}
{{- end }}
{{- if regexMatch (hasPrefix "external_address" $key | ternary `\$[^(]` `\$[({]\w+[)}]`) $json }}
{{- $faults = append $faults (printf "config.%s has a variable that nothing expands: set CAPSTAN__%s__%s under env, with $(NAME) in its value" $setting (upper $section) (upper $key)) }}
{{- end }}
{{- /* A builder's public key before its host is no login. */}}
{{- if and (ne $key "graffiti") (regexMatch `"[^"]*:[^"]*[@?]` (regexReplaceAll "://0x[0-9a-fA-F]{96}@" $json "://")) }}
{{- $faults = append $faults (printf "config.%s has a login or a query, and a ConfigMap is no place for secrets: put CAPSTAN__%s__%s into the Secret of secrets.settings" $setting (upper $section) (upper $key)) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $name, $text := .Values.files }}
{{- if or (contains "PRIVATE KEY" $text) (has $name (list "operator.json" "operator.pass" "network.key")) }}
{{- $faults = append $faults (printf "files has %s, and a ConfigMap is no place for secrets: make a Secret, and name it under secrets" $name) }}
{{- else if has $name (list "capstan.toml" "signer" "etcd" "dkg" "api") }}
{{- $faults = append $faults (printf "files has %s, a name that the chart uses: choose another. Settings go under config" $name) }}
{{- end }}
{{- end }}

{{- $hasSigner := dig "signer" "address" "" $config }}
{{- if eq $form "signer" }}
{{- if not (and $secrets.operatorKey $secrets.signerTls) }}
{{- $faults = append $faults "a signer needs its key and its certificate: set secrets.operatorKey and secrets.signerTls" }}
{{- end }}
{{- if not .Values.signer.from }}
{{- $faults = append $faults "nobody may reach the signer: name its nodes in signer.from, as in a NetworkPolicy" }}
{{- end }}
{{- with omit $config "network" "log" }}
{{- $faults = append $faults (printf "a signer has no %s: leave only network and log under config" (keys . | sortAlpha | join ", ")) }}
{{- end }}
{{- if or $secrets.etcdTls $secrets.dkgTls $secrets.apiTls $secrets.apiToken $secrets.settings $secrets.files .Values.api.from .Values.monitoring.podMonitor }}
{{- $faults = append $faults "a signer has no API, no metrics and no further secrets: set those at its node" }}
{{- end }}
{{- else }}

{{- range $section := list "execution" "beacon" }}
{{- if not (or (dig $section "urls" "" $config) $secrets.settings) }}
{{- $faults = append $faults (printf "no clients: set config.%s.urls, or CAPSTAN__%s__URLS in the Secret of secrets.settings" $section (upper $section)) }}
{{- end }}
{{- end }}
{{- $observes := or (dig "observer" "owners" "" $config) (dig "observer" "operators" "" $config) (dig "observer" "clusters" "" $config) }}
{{- if eq $form "observer" }}
{{- if not $observes }}
{{- $faults = append $faults "the observer follows nobody: set owners, operators or clusters under config.observer" }}
{{- end }}
{{- if or $secrets.operatorKey $secrets.signerTls $hasSigner }}
{{- $faults = append $faults "an observer signs nothing: remove secrets.operatorKey, secrets.signerTls and config.signer" }}
{{- end }}
{{- else if $observes }}
{{- $faults = append $faults "an operator does not observe: remove config.observer, or set form: observer" }}
{{- else if $hasSigner }}
{{- if $secrets.operatorKey }}
{{- $faults = append $faults "a node with a signer must not hold the operator key: remove secrets.operatorKey" }}
{{- end }}
{{- if not (and $secrets.signerTls (dig "operator" "public_key" "" $config)) }}
{{- $faults = append $faults "a node with a signer needs secrets.signerTls, and config.operator.public_key as `capstan operator key show` prints it" }}
{{- end }}
{{- else if not $secrets.operatorKey }}
{{- $faults = append $faults "no operator key: make a Secret with operator.json and operator.pass, and name it in secrets.operatorKey" }}
{{- end }}
{{- if or .Values.signer.from .Values.signer.refuseExits .Values.signer.fastArithmetic }}
{{- $faults = append $faults "the values under signer have no effect on a node: set them in the signer's release" }}
{{- end }}

{{- if eq $form "standby" }}
{{- if not (dig "standby" "etcd_urls" "" $config) }}
{{- $faults = append $faults "without etcd the pods would be copies of one operator: set config.standby.etcd_urls" }}
{{- end }}
{{- else if or $config.standby $secrets.etcdTls }}
{{- $faults = append $faults "config.standby and secrets.etcdTls are for a group: remove them, or set form: standby" }}
{{- end }}
{{- if ne (eq (dig "dkg" "enabled" false $config | toString) "true") (not (empty $secrets.dkgTls)) }}
{{- $faults = append $faults "key ceremonies need both config.dkg.enabled and secrets.dkgTls: set both or none" }}
{{- end }}

{{- if regexMatch `^(127\.|localhost$|\[?::1]?$)` (dig "metrics" "listen" "" $config | toString) }}
{{- $faults = append $faults "the kubelet's probes cannot reach loopback: remove config.metrics.listen" }}
{{- end }}
{{- $range := include "capstan.nodePorts" . | fromJsonArray }}
{{- $expose := .Values.p2p.expose }}
{{- range include "capstan.publicPorts" . | fromYamlArray }}
{{- if and (eq $expose "NodePort") (or (lt (int .outer) (first $range | int)) (gt (int .outer) (last $range | int))) }}
{{- $faults = append $faults (printf "the port %d is no NodePort: choose one from %v to %v%s, or another p2p.expose or p2p.nodePortRange" (int .outer) (first $range) (last $range) (eq .name "dkg" | ternary "" (printf ", for it or as config.p2p.external_%s_port" (lower .protocol)))) }}
{{- end }}
{{- end }}
{{- range $key, $address := pick ($config.p2p | default dict) "external_address" "external_address_ipv6" }}
{{- if and $address (gt (include "capstan.pods" $ | int) 1) (not (contains "$(" (toString $address))) }}
{{- $faults = append $faults (printf "config.p2p.%s would be the same for all pods: use $(HOST_IP), $(POD_NAME) or $(POD_INDEX) in it, or leave it out" $key) }}
{{- end }}
{{- end }}
{{- if and (eq $expose "hostNetwork") .Values.api.from }}
{{- $faults = append $faults "no NetworkPolicy guards the host's network, so the API would be open to all: remove api.from, or choose another p2p.expose" }}
{{- end }}
{{- if and (dig "api" "listen" "" $config) (not .Values.api.from) }}
{{- $faults = append $faults "the API would be open to every pod: before you set config.api.listen, say in api.from who may use it" }}
{{- end }}
{{- end }}

{{- if $faults }}
{{- fail (printf "\n\n* %s\n" (join "\n* " $faults)) }}
{{- end }}
{{- end }}
