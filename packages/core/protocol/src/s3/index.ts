/** The earlier import path of @barnabas/s3. Nothing in this repository imports it. */
export { faultOfName, S3Bucket, S3Error } from '@barnabas/s3';
export type { S3Options, S3Request } from '@barnabas/s3';

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** The text of the first XML element with this name, or an empty string. */
export function elementText(xml: string, element: string): string {
  const text = new RegExp(`<${element}>([^<]*)</${element}>`).exec(xml)?.[1] ?? '';
  return text.replace(/&(amp|lt|gt|quot|apos);/g, (_, name: string) => ENTITIES[name] ?? '');
}
