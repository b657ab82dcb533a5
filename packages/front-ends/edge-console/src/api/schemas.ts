/** Console API for schema registry subjects and their versions. */
import { part } from '../pages.js';
import type { Change, Page } from '../pages.js';

export const pages: Readonly<Record<string, Page>> = {
  schemas: async ({ client }) => {
    const versions = await client.admin().schemas().list();
    // Keep the latest version of each subject, which is listed last.
    return [...new Map(versions.map((one) => [one.subject, one])).values()];
  },
  schema: async ({ client }, parameters) => {
    const [subject, schemas] = [parameters.text('subject'), client.admin().schemas()];
    const wanted = parameters.optionalInteger('version', 2 ** 31 - 1);
    const shown = await schemas.version(subject, wanted);
    const versions = (await schemas.list({ prefix: subject })).filter((one) => one.subject === subject);
    return { shown, versions, settings: await part(schemas.settings(subject)) };
  },
};

export const changes: Readonly<Record<string, Change>> = {};
