-- A request waits while none of its backend's tasks accepts connections, for example while the only one is being
-- replaced. HAProxy itself would refuse it at once.
local settings = ...

local function await_task(txn)
  local backend = txn:get_var("txn.to")
  local limit = settings.holdMs[backend] or settings.waitMs
  local waited, pause = 0, 20
  while waited < limit and txn.c:nbsrv(backend) == 0 do
    core.msleep(pause)
    waited = waited + pause
    pause = math.min(pause * 2, 200)
  end
end
core.register_action("await_task", { "tcp-req", "http-req" }, await_task, 0)
