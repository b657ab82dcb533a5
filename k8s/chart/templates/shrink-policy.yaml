{{/* Rejects a shrink that bypasses the hooks of shrink.yaml: kubectl scale, --no-hooks, or a rollback to a revision without them. */}}
{{- if and (eq .Values.mode "cluster") .Values.shrinkPolicy (.Capabilities.APIVersions.Has "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy") }}
{{- $name := include "barnabas.name" . }}
{{- $policy := printf "%s.%s.shrink" .Release.Namespace $name }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ $name }}-broker, {{ $name }}-controller]
  variables:
    - name: pods
      expression: "[oldObject, object].map(o, has(o.spec.replicas) ? o.spec.replicas : 0)"
    - name: perPod
      expression: >-
        [oldObject, object].map(o, !has(o.spec.template) ? 1 : (o.spec.template.spec.containers[0].env
        .filter(e, e.name == 'BARNABAS_BARNABAS_BROKERS_PER_MACHINE' && has(e.value)).map(e, int(e.value)) + [1])[0])
    - name: isPermitted
      expression: >-
        has(oldObject.metadata.annotations) && 'barnabas.internal/shrink-permit' in oldObject.metadata.annotations &&
        oldObject.metadata.annotations['barnabas.internal/shrink-permit'] ==
        string(variables.pods[1]) + '@' + string(oldObject.metadata.generation)
  validations:
    # Scaling to zero stops the cluster, and removes no member.
    - expression: >-
        variables.pods[1] == 0 || variables.isPermitted ||
        (variables.pods[1] >= variables.pods[0] && variables.perPod[1] >= variables.perPod[0])
      message: >-
        This change removes Barnabas nodes that may still hold partitions or votes. First lower the count with helm upgrade,
        which drains brokers and checks the quorum. Tools that render the chart offline also need broker.shrinkFrom.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels:
    {{- include "barnabas.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
