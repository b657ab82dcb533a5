/** Creates the topics of a run. Resolves once the client knows them. */
import type { BarnabasClient, NewTopic } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';

const READY_MS = 60_000;

export async function createTopics(client: BarnabasClient, topics: readonly NewTopic[]): Promise<void> {
  for (const topic of topics) {
    await client
      .admin()
      .createTopics([topic])
      .catch((error: unknown) => {
        // On a busy machine the first call can time out, and the retry then finds the topics already created.
        if (!(error instanceof BarnabasError) || error.errorName !== 'TOPIC_ALREADY_EXISTS') throw error;
      });
    await client.router.view.ensureTopic(topic.name, { timeoutMs: READY_MS, allowAutoTopicCreation: false });
  }
}
