name: Feature request
description: A task that Barnabas makes difficult or impossible.
labels: [enhancement]
body:
  - type: textarea
    id: task
    attributes:
      label: What are you trying to do?
      description: Describe the task and how you do it today.
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: Proposal
      description: If Apache Kafka has this feature, name its setting, API or KIP.
