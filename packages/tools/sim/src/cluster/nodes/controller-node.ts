/** A machine with a controller: the real role on a simulated disk. */
import { createController } from '@barnabas/controller';
import type { ControllerRuntime } from '@barnabas/controller';
import type { MetadataImage } from '@barnabas/metadata';
import type { RaftStatus } from '@barnabas/raft';
import type { Role } from '@barnabas/rpc';
import type { ClusterEnvironment } from '../environment.js';
import { RoleNode } from './role-node.js';
import type { ProcessDependencies } from './role-node.js';

export class ControllerNode extends RoleNode {
  #runtime: ControllerRuntime | undefined;

  constructor(id: number, env: ClusterEnvironment) {
    super('controller', id, env);
  }

  /** Its image of the committed metadata log. */
  get image(): MetadataImage | undefined {
    return this.#runtime?.timeline.committed;
  }

  get status(): RaftStatus | undefined {
    return this.#runtime?.raft?.status;
  }

  get runtime(): ControllerRuntime | undefined {
    return this.#runtime;
  }

  get isActive(): boolean {
    return this.#runtime?.isActive === true;
  }

  protected make({ environment, connector, files }: ProcessDependencies): Role {
    const { plan, bug, rng } = this.env;
    return createController({
      config: { ...plan.controllerConfig, ...bug.controllerConfig, ...this.machineConfig, 'node.id': this.id },
      environment,
      connector,
      store: files,
      observer: (runtime) => {
        this.#runtime = runtime;
        // The clusters here are too small for the real slices.
        if (rng.chance(0.5)) runtime.cluster.sliceSize = 1 + rng.below(3);
        bug.controller?.(runtime);
      },
      ...this.roleOptions(),
    });
  }

  /** Options that replace the usual ones. */
  protected roleOptions(): Partial<Parameters<typeof createController>[0]> {
    return {};
  }

  protected forget(): void {
    this.#runtime = undefined;
  }
}
