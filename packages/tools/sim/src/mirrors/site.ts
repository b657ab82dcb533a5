/** One of the two clusters: its machines, the password that it accepts from links, and its brokers' password file. */
import type { ReplicaNode } from '@barnabas/broker/parts';
import type { createController } from '@barnabas/controller';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import { clientSecurity, createConnector } from '@barnabas/rpc';
import type { Connector, SecuritySettings } from '@barnabas/rpc';
import type { OutgoingCall, Transport } from '@barnabas/rpc/transport';
import type { ClusterEnvironment } from '../cluster/environment.js';
import type { Network } from '../cluster/network/network.js';
import { BrokerNode } from '../cluster/nodes/broker-node.js';
import { ControllerNode } from '../cluster/nodes/controller-node.js';
import type { RoleNode } from '../cluster/nodes/role-node.js';
import type { ClusterPlan } from '../cluster/plan.js';
import { GroundTruth } from '../cluster/truth/ground-truth.js';
import { withOverrides } from '../kernel/overrides.js';
import type { Simulation } from '../kernel/simulation.js';
import type { MirrorsBug } from './injected-bugs.js';
import { REJECTED_KEY } from './plan.js';
import type { MirrorsPlan } from './plan.js';

export const LINK_USER = 'mirror';

/** The run that both clusters are part of. */
interface SiteContext extends Simulation {
  readonly plan: MirrorsPlan;
  readonly network: Network;
  readonly bug: MirrorsBug;
  readonly west: Site;
  readonly east: Site;
}

export class Site {
  readonly env: ClusterEnvironment;
  readonly controller: ControllerNode;
  readonly brokers: readonly BrokerNode[];
  /** The password that this cluster accepts from the other's links. */
  password = 'secret-0';
  /** The content of the file from which this cluster's links read the other's password. */
  passwordFile = 'secret-0';

  constructor(
    readonly world: SiteContext,
    readonly name: 'west' | 'east',
  ) {
    const truth = new GroundTruth({
      onLoss: () => {},
      onCommitted: () => {},
      isLossPermitted: () => false,
      leaderOf: (brokerId, ...at) => this.brokers[brokerId - 1]?.node?.driver.findById(...at)?.leader,
      fail: (violation) => world.fail(violation),
    });
    const own: Omit<ClusterEnvironment, keyof Simulation> = {
      namePrefix: `${name}-`,
      plan: this.#plan(),
      network: world.network,
      bug: world.bug,
      truth,
      image: undefined,
      partitions: () => [],
      imageAt: () => this.image,
      nodeOf: (host): ReplicaNode | undefined => this.brokers.find((broker) => broker.name === host)?.node,
      onNodeDown: (host, hasLostPower) => {
        const broker = this.brokers.find((one) => one.name === host);
        if (broker !== undefined && hasLostPower) truth.lostPower(broker.id);
      },
      onLog: (_, message) => {
        if (!message.startsWith('Copying a mirror partition again')) return;
        const reason = ['tombstones', 'replaced', 'retains'].find((word) => message.includes(word));
        world.counters.count(`copied again (${reason})`);
      },
    };
    this.env = withOverrides(world as Simulation as ClusterEnvironment, own);
    this.controller = new SiteController(this);
    this.brokers = Array.from({ length: this.env.plan.brokers }, (_, index) => new SiteBroker(index + 1, this));
  }

  get nodes(): readonly RoleNode[] {
    return [this.controller, ...this.brokers];
  }

  get other(): Site {
    return this.name === 'west' ? this.world.east : this.world.west;
  }

  /** The link through which this cluster mirrors the other. */
  get link(): string {
    return `to-${this.other.name}`;
  }

  get bootstrap(): string[] {
    return this.brokers.map(({ name }) => `${name}:7700`);
  }

  /** Undefined while the controller is down. */
  get image(): MetadataImage | undefined {
    return this.controller.image;
  }

  get hasPolicy(): boolean {
    return this.name === 'east' && this.world.plan.hasPolicy;
  }

  #plan(): ClusterPlan {
    const { cluster, inheritsRetention } = this.world.plan;
    const voters = { 'controller.quorum.voters': [{ id: 1, host: `${this.name}-controller-1`, port: 7800 }] };
    const defaults = this.name === 'west' && inheritsRetention ? { 'log.retention.ms': -1 } : {};
    return {
      ...cluster,
      controllerConfig: { ...cluster.controllerConfig, ...voters, 'cluster.id': this.name },
      brokerConfig: { ...cluster.brokerConfig, ...voters, ...defaults },
    };
  }
}

class SiteController extends ControllerNode {
  constructor(private readonly site: Site) {
    super(1, site.env);
  }

  protected override roleOptions(): Partial<Parameters<typeof createController>[0]> {
    const check = ({ configs }: { readonly configs: Readonly<Record<string, unknown>> }): void => {
      if (!(REJECTED_KEY in configs)) return;
      this.site.world.counters.count('settings rejected');
      throw new BarnabasError('POLICY_VIOLATION', `${REJECTED_KEY} must not be set`);
    };
    return this.site.hasPolicy ? { policies: { createTopic: check, alterConfig: check } } : {};
  }
}

class SiteBroker extends BrokerNode {
  constructor(
    id: number,
    private readonly site: Site,
  ) {
    super(id, site.env);
  }

  protected override roleOptions(): ReturnType<BrokerNode['roleOptions']> {
    const { site } = this;
    const first = site.passwordFile;
    const readFile = (): string => (site.world.bug.readsPasswordOnce === true ? first : site.passwordFile);
    return { linkAccess: { readFile, connector: (clientId, security) => this.#linkConnector(clientId, security) } };
  }

  /** The simulated brokers have no authentication, so the transport checks the header that the link's client sends. */
  #linkConnector(clientId: string, security: SecuritySettings): Connector {
    const { world, other } = this.site;
    const scope = this.process?.scope;
    if (scope === undefined) throw new Error(`${this.name} opens a link while it is down`);
    const { interceptors } = clientSecurity(security);
    const authenticate = ({ method }: OutgoingCall): void => {
      const sent = interceptors[0]?.headers(method.name)['authorization'];
      if (sent === `Basic ${Buffer.from(`${LINK_USER}:${other.password}`).toString('base64')}`) return;
      throw new BarnabasError('SASL_AUTHENTICATION_FAILED', 'Invalid user name or password');
    };
    const network = world.network.from(this.host, scope);
    const find = (address: string): Transport | undefined => {
      const transport = network.find(address);
      // The server of a restore requires no password.
      if (transport === undefined || !other.bootstrap.includes(address)) return transport;
      return {
        stream: (call, request) => {
          authenticate(call);
          return transport.stream(call, request);
        },
        unary: async (call, request) => {
          authenticate(call);
          return transport.unary(call, request);
        },
      };
    };
    return createConnector({ clientId, local: { find }, onFault: (fault) => world.fail(fault) });
  }
}
