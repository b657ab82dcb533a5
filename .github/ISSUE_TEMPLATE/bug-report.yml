name: Bug report
description: Barnabas does something wrong, or differs from its manual.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report vulnerabilities privately, as SECURITY.md describes. Remove passwords, tokens and keys from what you paste.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: Commands, configuration or a short program. For a failed simulation or CI step, the command that it printed.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `barnabas --version`, and the client library with its version.
    validations:
      required: true
  - type: input
    id: deployment
    attributes:
      label: Deployment
      description: Operating system, Node.js release, number of nodes, and how they run (npm, container or Helm chart).
  - type: textarea
    id: logs
    attributes:
      label: Diagnostics
      description: The output of `barnabas doctor`, and the logs from the time of the problem.
      render: text
