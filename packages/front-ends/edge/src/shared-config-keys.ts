/** Configuration keys that several edges read. */
import { boolean, key } from '@barnabas/common/config';

export const httpApiKeys = {
  'http.api.enable': key(boolean(), {
    default: null,
    doc: 'Whether records can be written and read over plain HTTP under /v1/ on http.port. If not set, it is enabled when http.host is a loopback address.',
  }),
};
