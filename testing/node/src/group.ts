import type { Control } from "./control";
import { checkOptions } from "./options";

/** The members and offsets of a group. */
export interface GroupDescription {
  group: string;
  type: string;
  state: string;
  members: { memberId: string; instanceId: string; clientId: string }[];
  partitions: {
    topic: string;
    partition: number;
    /** Empty if the partition is not assigned. */
    memberId: string;
    committed: number | null;
    end: number;
    lag: number;
    caughtUp: boolean;
  }[];
}

export interface WaitOptions {
  /** Also waits for at least so many members. */
  members?: number;
  /** The wait covers exactly these topics, instead of those that the broker knows of. */
  topics?: string[];
  /** How many milliseconds to wait: 30 seconds by default. */
  timeout?: number;
}

/** A consumer group. A wait that times out reports the members, positions and lag. */
export class Group {
  readonly #control: Control;

  constructor(
    control: Control,
    readonly id: string,
  ) {
    this.#control = control;
  }

  /** Returns the members and offsets. */
  describe(): Promise<GroupDescription> {
    return this.#control.call("groups/describe", { group: this.id });
  }

  /** Waits until the group receives all records that are written from now on. */
  waitPositions(options: WaitOptions = {}): Promise<GroupDescription> {
    return this.#wait("waitPositions()", "positions", options);
  }

  /** Waits until the group has committed all records of its topics. */
  waitCaughtUp(options: WaitOptions = {}): Promise<GroupDescription> {
    return this.#wait("waitCaughtUp()", "caught_up", options);
  }

  /** Makes the members join again. */
  async rebalance(): Promise<void> {
    await this.#control.call("groups/rebalance", { group: this.id });
  }

  /** Removes the members with this member id, instance id or client id, or all members. */
  async evict(member?: string): Promise<void> {
    await this.#control.call("groups/evict", { group: this.id, member });
  }

  /** Sets committed offsets, by default all to the beginning, so that records are delivered again. */
  async rewind(to: { topic?: string; partition?: number; offset?: number } = {}): Promise<void> {
    checkOptions("rewind()", to, { topic: "String", partition: "Number", offset: "Number" });
    await this.#control.call("groups/rewind", { ...to, group: this.id });
  }

  #wait(call: string, until: string, options: WaitOptions): Promise<GroupDescription> {
    const { members, topics, timeout } = checkOptions(call, options, { members: "Number", topics: "Array", timeout: "Number" });
    return this.#control.wait("groups/wait", { group: this.id, until, members, topics }, timeout);
  }
}
