/** The current directory of an open log. During a move, work on the log's databases waits until the move ends. */
export class LogHome<Directory> {
  #moving: Promise<void> | undefined;

  constructor(private directory: Directory) {}

  /** The log's directory or, during a move, the source directory. */
  get current(): Directory {
    return this.directory;
  }

  use<T>(work: (directory: Directory) => Promise<T>): Promise<T> {
    return this.#moving === undefined ? work(this.directory) : this.#moving.then(() => work(this.directory));
  }

  /** Switches to the directory that `move` resolves with. If `move` fails, the log stays where it was. */
  async move(move: () => Promise<Directory>): Promise<void> {
    const moved = Promise.resolve().then(async () => {
      this.directory = await move();
    });
    this.#moving = moved.catch(() => undefined);
    try {
      await moved;
    } finally {
      this.#moving = undefined;
    }
  }
}
