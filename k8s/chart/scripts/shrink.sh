# Empties the brokers of the pods $1 to $2 before they go ("empty"), forgets them afterwards ("forget"), or lets them have
# replicas again, since they stay after all ("keep"). $4: how many each pod has. Ends with an error if partitions cannot
# leave, which stops the upgrade: nothing has gone by then.
set -eu
first=$1 last=$2 what=$3 perPod=${4:-1}
brokers=""
pod=$first
while [ "$pod" -le "$last" ]; do
  number=0
  while [ "$number" -lt "$perPod" ]; do
    brokers="$brokers $((pod + 1000 * number))"
    number=$((number + 1))
  done
  pod=$((pod + 1))
done
case $what in
  empty) barnabas brokers decommission $brokers ;;
  keep) barnabas brokers decommission $brokers --cancel ;;
  forget)
    for broker in $brokers; do
      # It is refused until the broker's session is over.
      until barnabas brokers unregister "$broker"; do sleep 5; done
    done
    ;;
esac
