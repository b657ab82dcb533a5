/** Request limits, checked before any decision is made. */

/** A topic and its partitions form a single Raft log entry, which must stay reasonably small. */
export const MAX_PARTITIONS_PER_TOPIC = 10_000;
/** Maximum new partitions per request, as in Kafka. */
export const MAX_NEW_PARTITIONS_PER_REQUEST = 10_000;
/** Maximum length of a configuration value, which is the limit of a Kafka protocol string. */
export const MAX_CONFIG_VALUE_LENGTH = 32_767;
/** Maximum resources whose configuration one request may change. */
export const MAX_CONFIG_RESOURCES_PER_REQUEST = 10_000;
/** Maximum endpoints that a broker may advertise. */
export const MAX_ENDPOINTS = 16;
/** Maximum features that a node may advertise. */
export const MAX_FEATURES = 100;
/** Maximum length of a host name, rack or listener name. */
export const MAX_NAME_LENGTH = 255;
/** Node ids are 32-bit. */
export const MAX_BROKER_ID = 2 ** 31 - 1;
/** The partitions that one slice of a long decision changes. A slice takes some tens of milliseconds. */
export const SLICE_PARTITIONS = 2_000;
/** Number of producer ids allocated per block (KIP-730). */
export const PRODUCER_ID_BLOCK_SIZE = 1_000;
