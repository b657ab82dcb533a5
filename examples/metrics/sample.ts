// The metrics that each process reports every second.
export interface Sample {
  readonly host: string;
  readonly cpuPercent: number;
  readonly memoryMb: number;
  readonly requests: number;
  readonly errors: number;
}

/** The samples of one service, aggregated over one minute. */
export interface Minute {
  readonly samples: number;
  readonly cpuPercent: number;
  readonly memoryMb: number;
  readonly requests: number;
  readonly errors: number;
}
