/**
 * As `AbortSignal.any`, which Safari has only since 17.4.
 * @param {(AbortSignal | undefined)[]} signals
 */
export function anyOf(...signals) {
  const any = new AbortController();
  for (const signal of signals) {
    if (signal?.aborted) any.abort(signal.reason);
    signal?.addEventListener("abort", () => any.abort(signal.reason), { signal: any.signal });
  }
  return any.signal;
}
