// Writes a label of this pod's machine to /run/barnabas/rack: its rack. Fails where the label is missing, since
// replicas would be spread wrongly without a word. With OPTIONAL, a failure leaves the file empty instead.
const { readFileSync, writeFileSync } = require('node:fs');
const { get } = require('node:https');
const { text } = require('node:stream/consumers');

const { KUBERNETES_API = 'https://kubernetes.default.svc', NODE_NAME, NODE_LABEL, OPTIONAL, TOKEN_DIR = '/run/kubernetes', OUT = '/run/barnabas/rack' } = process.env;

async function main() {
  const authorization = `Bearer ${readFileSync(`${TOKEN_DIR}/token`, 'utf8')}`;
  // The CA may be an intermediate one.
  const trust = { ca: readFileSync(process.env.NODE_EXTRA_CA_CERTS ?? `${TOKEN_DIR}/ca.crt`), allowPartialTrustChain: true };
  const options = { ...trust, headers: { authorization }, agent: false, signal: AbortSignal.timeout(OPTIONAL ? 10_000 : 60_000) };
  const response = await new Promise((resolve, reject) => get(`${KUBERNETES_API}/api/v1/nodes/${NODE_NAME}`, options, resolve).on('error', reject));
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`Failed to read the labels of Kubernetes node ${NODE_NAME}: ${response.statusCode} ${body}`);
  const { metadata } = JSON.parse(body);
  const rack = metadata.labels?.[NODE_LABEL];
  if (!rack) throw new Error(`Kubernetes node ${NODE_NAME} has no label ${NODE_LABEL}. Add the label, or leave broker.rackFromNodeLabel empty.`);
  writeFileSync(OUT, rack);
  console.log(`The rack of this pod is ${rack}`);
}

main().catch((error) => {
  console.error(error.cause === undefined ? error.message : `${error.message}: ${error.cause.message}`);
  if (!OPTIONAL) process.exit(1);
  writeFileSync(OUT, '');
});
