#!/bin/sh
# A CGI program: which of the databases answered, and how often this page was asked for there.
printf 'Content-Type: text/plain\n\n'
# Both commands share a connection, because the next one goes to the other database.
printf 'info server\nincr visits\n' | redis-cli -h "$DATABASE" | sed -n '/^run_id/p; $s/^/visits:/p'
