/** Console API for schema registry subjects and their versions. */
import { part } from '../pages.js';
import type { Change, Page } from '../pages.js';

export const pages: Readonly<Record<string, Page>> = {
  schemas: async ({ client }) => {
    const versions = await client.admin().schemas().list();
    // Keep the latest version of each subject, which is listed last.
    return [...new Map(versions.map((version) => [version.subject, version])).values()];
  },
  schema: async ({ client }, parameters) => {
    const [subject, schemas] = [parameters.text('subject'), client.admin().schemas()];
    const requested = parameters.optionalInteger('version', 2 ** 31 - 1);
    const shown = await schemas.version(subject, requested);
    const versions = (await schemas.list({ prefix: subject })).filter((item) => item.subject === subject);
    return { shown, versions, settings: await part(schemas.settings(subject)) };
  },
};

export const changes: Readonly<Record<string, Change>> = {};
