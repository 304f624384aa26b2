-- A request waits while none of its backend's tasks accepts connections, for example while the only one is being
-- replaced. HAProxy itself would refuse it at once.
local settings = ...

local function await_task(txn)
  local waited, pause = 0, 20
  while waited < settings.waitMs and txn.c:nbsrv(txn:get_var("txn.to")) == 0 do
    core.msleep(pause)
    waited = waited + pause
    pause = math.min(pause * 2, 200)
  end
end
core.register_action("await_task", { "tcp-req", "http-req" }, await_task, 0)
