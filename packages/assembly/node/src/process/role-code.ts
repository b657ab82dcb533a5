/** A process loads only the code of the roles that it runs. */
import type * as BrokerCode from '@barnabas/broker';
import type * as ControllerCode from '@barnabas/controller';
import type * as GatewayCode from '@barnabas/gateway';
import type * as LogCode from '@barnabas/log';

export const roleCode = {
  controller: () => require('@barnabas/controller') as typeof ControllerCode,
  broker: () => require('@barnabas/broker') as typeof BrokerCode,
  log: () => require('@barnabas/log') as typeof LogCode,
  gateway: () => require('@barnabas/gateway') as typeof GatewayCode,
};
