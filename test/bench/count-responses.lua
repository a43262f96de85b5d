-- A script for wrk that stops its thread after the number of responses in its argument. wrk itself
-- would still wait for its duration, so this writes a line to stderr as the cue for a SIGINT.

local remaining

function init(args)
  remaining = tonumber(args[1])
end

function response()
  remaining = remaining - 1
  if remaining == 0 then
    wrk.thread:stop()
    io.stderr:write("done\n")
  end
end
