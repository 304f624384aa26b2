/** How long a request waits for a task that accepts connections. */
export const waitMs = 5000;
/** With more connections than this, requests do not wait: one service without tasks must not take up all of them. */
export const maxConnections = 20_000;

/**
 * A Lua action for HAProxy: a request waits while none of its backend's tasks accepts connections, for example while
 * the only one is being replaced. HAProxy itself would refuse it at once.
 */
export const waitingScript = `local function await_task(txn)
  local waited, pause = 0, 20
  while waited < ${waitMs} and txn.c:nbsrv(txn:get_var("txn.to")) == 0 do
    core.msleep(pause)
    waited = waited + pause
    pause = math.min(pause * 2, 200)
  end
end
core.register_action("await_task", { "tcp-req", "http-req" }, await_task, 0)
`;
