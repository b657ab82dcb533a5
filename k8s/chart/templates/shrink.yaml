{{/*
An upgrade to fewer brokers: those that go are emptied before, and forgotten after. A broker that cannot be emptied
fails the upgrade while all brokers still run. The job that did not end in time, or failed, stays: an upgrade that keeps its
brokers after all finds it, and lets them have replicas again.
*/}}
{{- define "barnabas.shrinkJob" -}}
{{- $name := printf "%s-broker" (include "barnabas.name" .root) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ .what }}
  labels:
    {{- include "barnabas.labels" .root | nindent 4 }}
    {{- include "barnabas.selector" (dict "root" .root "role" "shrink") | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 604800
  template:
    {{- include "barnabas.jobPod" (dict "root" .root "role" "shrink" "script" "shrink.sh" "args" (list .first .last .what (include "barnabas.perPod" .root))) | nindent 4 }}
---
{{- end -}}
{{- if eq .Values.mode "cluster" }}
{{- $name := printf "%s-broker" (include "barnabas.name" .) }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | default dict }}
{{- $before := int (.Values.broker.shrinkFrom | default (dig "spec" "replicas" 0 $running)) }}
{{- $after := int .Values.broker.replicas }}
{{- if gt $before $after }}
{{ include "barnabas.shrinkJob" (dict "root" . "what" "empty" "hook" "pre-upgrade" "first" $after "last" (sub $before 1)) }}
{{ include "barnabas.shrinkJob" (dict "root" . "what" "forget" "hook" "post-upgrade" "first" $after "last" (sub $before 1)) }}
{{- end }}
{{- with lookup "batch/v1" "Job" .Release.Namespace (printf "%s-empty" $name) }}
{{- $first := index (first .spec.template.spec.containers).command 4 | int }}
{{- if lt $first (min $before $after) }}
{{ include "barnabas.shrinkJob" (dict "root" $ "what" "keep" "hook" "pre-upgrade" "first" $first "last" (sub (min $before $after) 1)) }}
{{- end }}
{{- end }}
{{- end }}
