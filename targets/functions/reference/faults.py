"""The bugs that can be injected into the reference runtime."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import faults_of

FAULTS: Final = faults_of(
    machine={
        "names-race": "two deployments of one name at once both succeed",
        "name-prefix": "only the beginning of a name is checked",
        "unknown-deleted": "to delete a function that is not there succeeds",
        "cron-unchecked": "a schedule that is no cron expression is taken",
        "stale-hash": "an update keeps the hash of the old module",
        "update-unsaved": "an update is gone after a restart",
        "update-reaches-running": "a running call sees the configuration of an update",
        "restart-enables": "a restart enables all functions",
        "global-timeout": "every function has 30 seconds, whatever it says",
        "global-memory": "every function has 128 MB, whatever it says",
        "memory-is-500": "too much memory is told as 500",
        "disabled-is-500": "a disabled function is told as 500",
        "disabled-triggers": "rows trigger a disabled function",
        "other-export": "the export `handle` is called instead of `handler`",
        "no-handler-succeeds": "a module without a handler succeeds",
        "instance-reused": "a call gets the instance of the one before",
        "bounds-unchecked": "a text outside of the guest's memory is taken as empty",
        "body-lost": "the body of a request does not reach the guest",
        "variables-lost": "configured variables do not reach the guest",
        "log-prefix": "lines begin with [log]",
        "errors-unrecorded": "a call that fails has no record",
        "user-lost": "the user of a token is always none",
        "tokens-unchecked": "a token with another signature is taken",
        "always-insert": "a trigger waits for INSERT, whatever it says",
        "triggers-as-service": "a user's change calls functions with the service role",
        "trigger-fails-writer": "the failure of a trigger reaches who wrote the row",
        "rollback-triggers": "rows of a statement that failed trigger functions",
        "queued-dropped": "a call is dropped while another one waits",
        "never-ticks": "nothing starts the scheduler",
        "anonymous-jobs": "scheduled calls have nobody's rights",
        "slots-pile-up": "each time that a schedule has missed is made up for",
        "restart-skips": "what became due while the runtime was down is never called",
    },
    rows={
        "context-ignored": "db_query ignores who calls",
        "reads-unfiltered": "a user reads all rows",
        "owner-like": "owners are compared by LIKE",
        "anonymous-let-in": "who is not logged in gets no 401",
        "rows-given-away": "an update may give a row to another owner",
        "replaces-hidden": "a new row replaces that of another owner with its key",
    },
    secrets={
        "pieces-leak": "only some pieces of a secret are known",
        "base64-shifted": "a secret behind other bytes is not known in base64",
        "error-unredacted": "the response of a failed call has the secret",
        "output-unredacted": "the runtime's own output has the secret",
        "config-unredacted": "the description of a function has its secrets",
        "restart-forgets-secrets": "after a restart no secret is known",
        "process-variables": "a guest reads the variables of the runtime's process",
    },
    deploy={
        "invalid-deployed": "an invalid module is taken, and fails when it is called",
        "text-accepted": "the text format is taken for a module",
        "any-size": "a module above 10 MB is taken",
    },
)
