# Brokers on machines with several local disks, with one volume per disk.
broker:
  disks: 4
  storage: 1Ti
  storageClassName: local-nvme
