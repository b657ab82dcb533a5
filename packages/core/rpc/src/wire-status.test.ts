import { BarnabasError, ERRORS } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { Metadata, status as Status } from '@grpc/grpc-js';
import fc from 'fast-check';
import { ERROR_CODE_TRAILER, fromWireStatus, isConnectFailure, toWireStatus } from './wire-status.js';

const DETAILS = 'grpc-status-details-bin';

describe('conversion between errors and gRPC statuses', () => {
  test.each(Object.keys(ERRORS) as ErrorName[])('the error %s round-trips through a gRPC status', (name) => {
    const status = toWireStatus(new BarnabasError(name, 'why'));
    expect(Status[status.code]).toBe(ERRORS[name].status);
    expect(status.metadata.get(ERROR_CODE_TRAILER)).toEqual([name]);
    expect(status.metadata.get('barnabas-retriable')).toEqual([String(ERRORS[name].retriable)]);
    const decodedError = fromWireStatus(status);
    expect(decodedError.errorName).toBe(name);
    expect(decodedError.message).toBe('why');
  });

  test('converts any error message to valid headers of bounded length', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'binary', maxLength: 3_000 }), (message) => {
        const status = toWireStatus(new BarnabasError('INVALID_REQUEST', message));
        expect(() => encodeURI(status.details)).not.toThrow();
        expect(status.details.length).toBeLessThanOrEqual(1_025);
        const [details] = status.metadata.get(DETAILS);
        expect(details).toBeInstanceOf(Buffer);
      }),
    );
    const lone = toWireStatus(new BarnabasError('INVALID_REQUEST', `\ud800${'x'.repeat(5_000)}`));
    expect(() => encodeURI(lone.details)).not.toThrow();
  });

  test('appends RetryInfo to the details of a throttling error', () => {
    const retryInfo = 'type.googleapis.com/google.rpc.RetryInfo';
    const detailsOf = (name: ErrorName) =>
      toWireStatus(new BarnabasError(name, 'x')).metadata.get(DETAILS)[0] as Buffer;
    const details = detailsOf('THROTTLING_QUOTA_EXCEEDED');
    // Any { type_url, value: RetryInfo { retry_delay: Duration { seconds: 1 } } }.
    expect(details.subarray(-6)).toEqual(Buffer.from([0x12, 4, 0x0a, 2, 0x08, 1]));
    expect(details.indexOf(retryInfo)).toBeGreaterThan(details.indexOf('barnabas.v1.Error'));
    expect(detailsOf('MESSAGE_TOO_LARGE').includes(retryInfo)).toBe(false);
  });

  test.each<[Status, string, ErrorName]>([
    [Status.CANCELLED, '', 'NETWORK_EXCEPTION'],
    [Status.UNKNOWN, '', 'UNKNOWN_SERVER_ERROR'],
    [Status.INVALID_ARGUMENT, '', 'INVALID_REQUEST'],
    [Status.DEADLINE_EXCEEDED, '', 'REQUEST_TIMED_OUT'],
    [Status.NOT_FOUND, '', 'RESOURCE_NOT_FOUND'],
    [Status.ALREADY_EXISTS, '', 'DUPLICATE_RESOURCE'],
    [Status.PERMISSION_DENIED, '', 'CLUSTER_AUTHORIZATION_FAILED'],
    [Status.RESOURCE_EXHAUSTED, 'Received message larger than max (5 vs 4)', 'MESSAGE_TOO_LARGE'],
    [Status.RESOURCE_EXHAUSTED, 'Received message larger than max (1752460652 vs 16777216)', 'NETWORK_EXCEPTION'],
    [Status.RESOURCE_EXHAUSTED, 'slow down', 'THROTTLING_QUOTA_EXCEEDED'],
    [Status.FAILED_PRECONDITION, '', 'INVALID_REQUEST'],
    [Status.ABORTED, '', 'NETWORK_EXCEPTION'],
    [Status.OUT_OF_RANGE, '', 'INVALID_REQUEST'],
    [Status.UNIMPLEMENTED, '', 'UNSUPPORTED_VERSION'],
    [Status.INTERNAL, 'oops', 'UNKNOWN_SERVER_ERROR'],
    [Status.INTERNAL, 'Received RST_STREAM with code 2', 'NETWORK_EXCEPTION'],
    [Status.INTERNAL, 'Write error: write after end', 'NETWORK_EXCEPTION'],
    [Status.UNAVAILABLE, '', 'NETWORK_EXCEPTION'],
    [Status.UNKNOWN, 'Received HTTP status code 200', 'NETWORK_EXCEPTION'],
    [Status.UNKNOWN, 'Received HTTP status code 408', 'NETWORK_EXCEPTION'],
    [Status.UNKNOWN, 'Received HTTP status code 413', 'MESSAGE_TOO_LARGE'],
    [Status.UNKNOWN, 'Received HTTP status code 500', 'NETWORK_EXCEPTION'],
    [Status.UNAVAILABLE, 'Received HTTP status code 502', 'NETWORK_EXCEPTION'],
    [Status.UNIMPLEMENTED, 'Received HTTP status code 404', 'UNSUPPORTED_VERSION'],
    [Status.DATA_LOSS, '', 'KAFKA_STORAGE_ERROR'],
    [Status.UNAUTHENTICATED, '', 'SASL_AUTHENTICATION_FAILED'],
    [99 as Status, 'from the future', 'UNKNOWN_SERVER_ERROR'],
  ])('maps gRPC status %s with the text "%s" and no error code to %s', (code, details, name) => {
    expect(fromWireStatus({ code, details, metadata: new Metadata() }).errorName).toBe(name);
  });

  test('HTTP 413 on a stream is retriable, and names the setting of the proxy', () => {
    const error = fromWireStatus({ code: Status.UNKNOWN, details: 'Received HTTP status code 413' }, 'stream');
    expect([error.retriable, error.message]).toEqual([true, expect.stringContaining('client_max_body_size')]);
  });

  test.each([
    ['Failed to connect (2026-01-01T00:00:00.000Z)', 'if it serves TLS'],
    [
      'Error: 80AC:error:0A00010B:SSL routines:ssl3_get_record:wrong version number:ssl3_record.c:350:\n',
      'not serve TLS',
    ],
    ['Error: connect ECONNREFUSED 127.0.0.1:7600', 'connect ECONNREFUSED 127.0.0.1:7600'],
  ])('the error message explains a connection that failed with %j', (cause, text) => {
    const details = `No connection established. Last error: ${cause}. Resolution note: `;
    expect(fromWireStatus({ code: Status.UNAVAILABLE, details }).message).toContain(text);
  });

  test.each([
    ['Name resolution failed for target dns:controller-0:7800', true],
    ['No connection established. Last error: Error: connect EHOSTUNREACH 127.0.0.2:7800. Resolution note: ', true],
    ['No connection established. Last error: Error: no response within 10000 ms. Resolution note: ', false],
    ['Connection dropped', false],
  ])('%j is a failure to connect: %j', (details, expected) => {
    expect(isConnectFailure(fromWireStatus({ code: Status.UNAVAILABLE, details }))).toBe(expected);
  });

  test('recovers the error from the trailer when a proxy dropped the details', () => {
    const metadata = new Metadata();
    metadata.set(ERROR_CODE_TRAILER, 'NOT_CONTROLLER');
    const error = fromWireStatus({ code: Status.ABORTED, details: 'ask another', metadata });
    expect([error.errorName, error.message]).toEqual(['NOT_CONTROLLER', 'ask another']);
  });

  test('decoding an error falls back to the gRPC status code if the details are malformed or come from another program', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        const metadata = new Metadata();
        metadata.set(DETAILS, Buffer.from(bytes));
        expect(fromWireStatus({ code: Status.UNAVAILABLE, details: '', metadata })).toBeInstanceOf(BarnabasError);
      }),
    );
    const good = toWireStatus(new BarnabasError('NOT_CONTROLLER', 'x')).metadata.get(DETAILS)[0] as Buffer;
    fc.assert(
      fc.property(fc.nat(good.length - 1), fc.nat(255), (at, value) => {
        const damaged = Buffer.from(good);
        damaged[at] = value;
        const metadata = new Metadata();
        metadata.set(DETAILS, damaged);
        expect(fromWireStatus({ code: Status.ABORTED, details: '', metadata })).toBeInstanceOf(BarnabasError);
      }),
    );
  });
});
