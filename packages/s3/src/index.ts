/** Access to Amazon S3 and compatible object stores. */
export {};
