// Writes a label of this pod's machine to /run/barnabas/rack: the broker's rack. Fails where the label is missing, since
// replicas would be spread wrongly without a word.
const { readFileSync, writeFileSync } = require('node:fs');

const { KUBERNETES_API = 'https://kubernetes.default.svc', NODE_NAME, NODE_LABEL, TOKEN_DIR = '/run/kubernetes', OUT = '/run/barnabas/rack' } = process.env;

async function main() {
  const authorization = `Bearer ${readFileSync(`${TOKEN_DIR}/token`, 'utf8')}`;
  const answer = await fetch(`${KUBERNETES_API}/api/v1/nodes/${NODE_NAME}`, { headers: { authorization } });
  if (!answer.ok) throw new Error(`Failed to read the labels of Kubernetes node ${NODE_NAME}: ${answer.status} ${await answer.text()}`);
  const { metadata } = await answer.json();
  const rack = metadata.labels?.[NODE_LABEL];
  if (!rack) throw new Error(`Kubernetes node ${NODE_NAME} has no label ${NODE_LABEL}. Add the label, or leave broker.rackFromNodeLabel empty.`);
  writeFileSync(OUT, rack);
  console.log(`The rack of this broker is ${rack}`);
}

main().catch((error) => {
  console.error(error.cause === undefined ? error.message : `${error.message}: ${error.cause.message}`);
  process.exit(1);
});
