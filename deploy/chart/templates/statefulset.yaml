{{- include "capstan.refusals" . }}
{{- $form := .Values.form }}
{{- $config := include "capstan.config" . | fromJson }}
{{- $secrets := .Values.secrets }}
{{- $operator := include "capstan.operator" . }}
{{- $isSigner := eq $form "signer" }}
{{- $isHostNetwork := and (not $isSigner) (eq .Values.p2p.expose "hostNetwork") }}
{{- $drains := and (ne $operator "") (not .Values.maintenance) }}

{{- /* All machines have one operating system, so the scheduler places no second pod anywhere, not even after `kubectl scale`. */}}
{{- $same := $operator | empty | ternary (include "capstan.selector" . | fromYaml) (dict "capstan/operator" $operator) }}
{{- $apart := list (dict "topologyKey" "kubernetes.io/os" "labelSelector" (dict "matchLabels" $same)) }}
{{- if eq $form "standby" }}
{{- $outside := list (dict "key" "app.kubernetes.io/component" "operator" "NotIn" "values" (list "standby")) }}
{{- $strangers := list (dict "key" "app.kubernetes.io/instance" "operator" "NotIn" "values" (list (include "capstan.name" .))) }}
{{- $apart = list
  (dict "topologyKey" "kubernetes.io/os" "labelSelector" (dict "matchLabels" $same "matchExpressions" $outside))
  (dict "topologyKey" "kubernetes.io/os" "labelSelector" (dict "matchLabels" $same "matchExpressions" $strangers))
  (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $same)) }}
{{- end }}
{{- $affinity := deepCopy .Values.affinity }}
{{- if eq (toString .Values.antiAffinityTopology) "kubernetes.io/hostname" }}
{{- $apart = list (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $same)) }}
{{- if ne $form "standby" }}
{{- /* A second pod must then be on the first one's machine, and must not. The scheduler exempts the first from an affinity to itself. */}}
{{- $_ := set $affinity "podAffinity" (set ($affinity.podAffinity | default dict) "requiredDuringSchedulingIgnoredDuringExecution" $apart) }}
{{- end }}
{{- end }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $_ := set $anti "requiredDuringSchedulingIgnoredDuringExecution" (concat $apart ($anti.requiredDuringSchedulingIgnoredDuringExecution | default list)) }}
{{- $_ := set $affinity "podAntiAffinity" $anti -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "capstan.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ include "capstan.pods" . }}
  serviceName: {{ include "capstan.name" . }}-pods
  # In order, a pod that is not ready could not be given a corrected configuration. Upgrades still take one pod at a time.
  podManagementPolicy: Parallel
  # The volume has the slashing protection database.
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels:
      {{- include "capstan.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $labels := include "capstan.labels" . | fromYaml }}
        {{- merge $labels $same .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "capstan/files" (include "capstan.files" . | sha256sum)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- if .Values.maintenance }}
      terminationGracePeriodSeconds: 1
      {{- else }}
      terminationGracePeriodSeconds: {{ add 40 ($drains | ternary .Values.drain.timeoutSeconds 0) }}
      {{- end }}
      {{- if $isHostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      securityContext:
        {{- $context := .Values.podSecurityContext | default dict }}
        {{- if .Values.assignedUser }}
        {{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}
        {{- end }}
        {{- toYaml $context | nindent 8 }}
      affinity:
        {{- toYaml $affinity | nindent 8 }}
      nodeSelector:
        {{- merge (dict "kubernetes.io/os" "linux") .Values.nodeSelector | toYaml | nindent 8 }}
      {{- range $key, $value := pick .Values "priorityClassName" "serviceAccountName" "dnsConfig" "hostAliases" "tolerations" "topologySpreadConstraints" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ if kindIs "map" . }}{{ quote .name }}{{ else }}{{ quote . }}{{ end }}
        {{- end }}
      {{- end }}
      containers:
        - name: capstan
          {{- with .Values.image }}
          image: "{{ .repository }}{{ with .tag }}:{{ . }}{{ end }}{{ with .digest }}@{{ . }}{{ end }}"
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          {{- if .Values.maintenance }}
          # The image has no `sleep`. This waits for an input that never comes, and opens nothing else.
          args: [operator, key, show, --key, /dev/stdin]
          stdin: true
          {{- else if $isSigner }}
          args:
            - signer
            - {{ printf "--network=%s" (dig "network" "file" "" $config | default (dig "network" "name" "" $config)) | quote }}
            - --data-dir=/var/lib/capstan
            - --key=operator.json
            - --password-file=operator.pass
            - --listen={{ include "capstan.anyAddress" . | replace "::" "[::]" }}:16100
            - --tls-ca=signer/ca.crt
            - --tls-cert=signer/tls.crt
            - --tls-key=signer/tls.key
            {{- range $key, $value := $config.log }}
            - {{ printf "--log-%s=%s" $key $value | quote }}
            {{- end }}
            {{- if .Values.signer.refuseExits }}
            - --refuse-exits
            {{- end }}
            {{- if .Values.signer.fastArithmetic }}
            - --fast-arithmetic
            {{- end }}
          {{- else }}
          # A StatefulSet restarts after every exit code. /tmp lasts as long as the pod, so after code 3 only a new pod runs the node.
          args: [run, --config, capstan.toml, --halt-file=/tmp/halted]
          {{- end }}
          # `kubectl describe` then says why it ended.
          terminationMessagePolicy: FallbackToLogsOnError
          {{- with $secrets.settings }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_INDEX, valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } } }
            - { name: HOST_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
            # Also in the image. Here they win over the Secret of settings.
            - { name: CAPSTAN__DATA_DIR, value: /var/lib/capstan }
            - { name: CAPSTAN__P2P__KEY_FILE, value: /var/lib/capstan/network.key }
            {{- range $key, $address := pick $config.p2p "external_address" "external_address_ipv6" }}
            - { name: CAPSTAN__P2P__{{ upper $key }}, value: {{ quote $address }} }
            {{- end }}
            {{- if eq $form "standby" }}
            - { name: CAPSTAN__STANDBY__NAME, value: $(POD_NAME) }
            {{- end }}
          ports:
            {{- if $isSigner }}
            - { name: signer, containerPort: 16100 }
            {{- else }}
            {{- range include "capstan.publicPorts" . | fromYamlArray }}
            - { name: {{ .name }}, protocol: {{ .protocol }}, containerPort: {{ .port }}{{ if eq $.Values.p2p.expose "hostPort" }}, hostPort: {{ .port }}{{ end }} }
            {{- end }}
            - { name: metrics, containerPort: {{ $config.metrics.port }} }
            {{- if .Values.api.from }}
            - { name: api, containerPort: {{ $config.api.port }} }
            {{- end }}
            {{- end }}
          {{- if .Values.maintenance }}
          {{- else if $isSigner }}
          # No later probes: it logs each as a refused connection, and its nodes watch it.
          startupProbe: { tcpSocket: { port: signer }, periodSeconds: 1, failureThreshold: 600 }
          {{- else }}
          # /livez answers from the first second, whatever the databases and the clients do. /readyz restarts nothing.
          startupProbe: { httpGet: { path: /livez, port: metrics }, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 300 }
          livenessProbe: { httpGet: { path: /livez, port: metrics }, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6, terminationGracePeriodSeconds: 40 }
          readinessProbe: { httpGet: { path: /readyz, port: metrics }, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 3 }
          {{- end }}
          {{- if $drains }}
          lifecycle:
            preStop:
              exec:
                # Without the configuration: an upgrade may have replaced it already.
                command: [/usr/bin/capstan, drain, --data-dir=/var/lib/capstan, --slots={{ int .Values.drain.slots }}, --timeout={{ int .Values.drain.timeoutSeconds }}]
          {{- end }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/capstan }
            - { name: config, mountPath: /etc/capstan, readOnly: true }
            {{- if $secrets.files }}
            - { name: secrets, mountPath: /run/secrets/capstan, readOnly: true }
            {{- end }}
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          projected:
            # 0440: the files are root's, and the node reads them through fsGroup.
            defaultMode: 288
            sources:
              - configMap: { name: {{ include "capstan.name" . | quote }} }
              {{- with $secrets.operatorKey }}
              - secret:
                  name: {{ quote . }}
                  items: [{ key: operator.json, path: operator.json }, { key: operator.pass, path: operator.pass }]
              {{- end }}
              {{- with $secrets.apiToken }}
              - secret:
                  name: {{ quote . }}
                  items: [{ key: token, path: api/token }]
              {{- end }}
              {{- range $folder := list "signer" "etcd" "dkg" "api" }}
              {{- with get $secrets (print $folder "Tls") }}
              - secret:
                  name: {{ quote . }}
                  items:
                    {{- range without (list "ca.crt" "tls.crt" "tls.key") (has $folder (list "dkg" "api") | ternary "ca.crt" "") }}
                    - { key: {{ . }}, path: {{ $folder }}/{{ . }} }
                    {{- end }}
              {{- end }}
              {{- end }}
        {{- with $secrets.files }}
        - name: secrets
          projected:
            defaultMode: 288
            sources:
              - secret: { name: {{ quote . }} }
        {{- end }}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [{{ .Values.storage.accessMode }}]
        {{- with .Values.storage.className }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .Values.storage.size }} }
