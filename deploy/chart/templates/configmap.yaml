apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "capstan.metadata" (list . "") | nindent 2 }}
data:
  {{- include "capstan.files" . | nindent 2 }}
