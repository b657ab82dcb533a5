/** The operator's pure logic: leases and resource status. */
import {
  customResources,
  needsReconcile,
  canAcquire,
  nextStatus,
  oldestOf,
  observeLease,
  acquiredLease,
} from './index.js';
import type { Resource } from './index.js';

describe('leader lease', () => {
  const lease = { holderIdentity: 'a', leaseDurationSeconds: 15, renewTime: 't1', leaseTransitions: 4 };

  test('a leader lease can be taken over once it has been unchanged for its duration, measured on the local clock', () => {
    const first = observeLease(undefined, lease, 1_000);
    expect(canAcquire(first, 'b', 16_000)).toBe(false);
    expect(canAcquire(observeLease(first, lease, 16_001), 'b', 16_001)).toBe(true);
    const renewed = observeLease(first, { ...lease, renewTime: 't2' }, 16_001);
    expect(canAcquire(renewed, 'b', 31_000)).toBe(false);
  });

  test('a leader lease can be acquired immediately by its holder, or by anyone after it is released', () => {
    expect(canAcquire(observeLease(undefined, lease, 0), 'a', 0)).toBe(true);
    expect(canAcquire(observeLease(undefined, { ...lease, holderIdentity: '' }, 0), 'b', 0)).toBe(true);
  });

  test('a Kubernetes lease counts its changes of holder', () => {
    const now = { seconds: 15, time: 't3' };
    expect(acquiredLease(lease, { ...now, identity: 'a' })).toMatchObject({ leaseTransitions: 4, renewTime: 't3' });
    expect(acquiredLease(lease, { ...now, identity: 'b' })).toMatchObject({ leaseTransitions: 5, acquireTime: 't3' });
  });
});

describe('resource status', () => {
  const resource: Resource = { metadata: { name: 't', uid: '1', generation: 2 } };
  const good = { isReady: true, reason: 'AsDeclared', message: 'fine' };

  test('a resource’s status is written only when it changes, and keeps its last transition time', () => {
    const status = nextStatus(resource, good, 'monday');
    expect(status).toMatchObject({
      observedGeneration: 2,
      conditions: [{ status: 'True', lastTransitionTime: 'monday' }],
    });
    const reported = { ...resource, ...(status && { status }) };
    expect(nextStatus(reported, good, 'tuesday')).toBeUndefined();
    expect(nextStatus(reported, { ...good, message: 'better' }, 'tuesday')).toMatchObject({
      conditions: [{ message: 'better', lastTransitionTime: 'monday' }],
    });
    expect(nextStatus(reported, { ...good, isReady: false }, 'tuesday')).toMatchObject({
      conditions: [{ status: 'False', lastTransitionTime: 'tuesday' }],
    });
  });

  test('a status update alone does not trigger reconciliation', () => {
    expect(needsReconcile(resource, { ...resource, status: { observedGeneration: 2 } })).toBe(false);
    expect(needsReconcile(resource, { metadata: { ...resource.metadata, generation: 3 } })).toBe(true);
    expect(needsReconcile(resource, { metadata: { ...resource.metadata, deletionTimestamp: 'now' } })).toBe(true);
    expect(needsReconcile(resource, { metadata: { ...resource.metadata, uid: '2' } })).toBe(true);
  });
});

test('if two Kubernetes resources declare the same object, the older resource owns it', () => {
  const [newer, old] = ['2026-02', '2026-01'].map((creationTimestamp) => ({
    metadata: { name: 'x', creationTimestamp },
  }));
  if (newer === undefined || old === undefined) throw new Error('unreachable');
  expect(oldestOf([newer, old])).toBe(old);
});

test('custom resources reject fields that are valid only in declaration files', () => {
  const text = JSON.stringify(customResources());
  expect(text).toContain('"secretKeyRef"');
  expect(text).not.toContain('"env"');
  expect(text).toContain('[has(self.secretKeyRef), has(self.none)].filter(given, given).size() == 1');
});

test('outdated fields are removed from a custom resource’s status, except while the Barnabas cluster is unreachable', () => {
  const resource: Resource = { metadata: { name: 'c', generation: 1 }, status: { name: 'c' } };
  const ready = { isReady: true, reason: 'AsDeclared', message: 'fine' };
  const status = nextStatus(resource, { ...ready, statusFields: { lag: 1, topicId: 't' } }, 'monday');
  const reported = { ...resource, status: { ...resource.status, ...status } };
  expect(nextStatus(reported, { ...ready, statusFields: { topicId: 't', lag: 1 } }, 'tuesday')).toBeUndefined();
  expect(nextStatus(reported, { ...ready, statusFields: { topicId: 't' } }, 'tuesday')).toMatchObject({
    lag: null,
    topicId: 't',
  });
  const away = { isReady: false, reason: 'NETWORK_EXCEPTION', message: 'no answer' };
  expect(nextStatus(reported, away, 'tuesday')).toMatchObject({ lag: 1, topicId: 't' });
});
