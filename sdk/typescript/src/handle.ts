/** The base of the objects that apps keep in the state of their user interface. */
export class Handle {
  /**
   * Keeps Vue from wrapping the object, as its `markRaw` does. Private fields cannot be read
   * through a proxy.
   * @internal
   */
  get __v_skip(): boolean {
    return true;
  }
}
