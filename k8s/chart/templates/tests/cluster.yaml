{{- $pod := include "barnabas.jobPod" (dict "root" . "role" "test" "script" "test.sh" "args" list) | fromYaml -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "barnabas.name" . }}-test
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
    {{- toYaml $pod.metadata.labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    {{- with $pod.metadata.annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- toYaml $pod.spec | nindent 2 }}
