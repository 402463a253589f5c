"""The bugs that can be injected into the reference runtime."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import faults_of

FAULTS: Final = faults_of(
    machine={
        "names-race": "two concurrent deployments of one name both succeed",
        "name-prefix": "only the beginning of a name is checked",
        "unknown-deleted": "deleting an unknown function succeeds",
        "cron-unchecked": "an invalid cron expression is accepted",
        "stale-hash": "an update keeps the hash of the old module",
        "update-unsaved": "an update is lost after a restart",
        "update-reaches-running": "a running call sees the configuration of an update",
        "restart-enables": "a restart enables all functions",
        "global-timeout": "every function gets 30 seconds, regardless of its configuration",
        "global-memory": "every function gets 128 MB, regardless of its configuration",
        "memory-is-500": "running out of memory returns status 500 instead of 507",
        "disabled-is-500": "calling a disabled function returns status 500 instead of 404",
        "disabled-triggers": "row changes trigger a disabled function",
        "other-export": "the export `handle` is called instead of `handler`",
        "no-handler-succeeds": "a module without a handler succeeds",
        "instance-reused": "a call reuses the instance of the previous call",
        "bounds-unchecked": "a string outside the guest's memory is treated as empty",
        "body-lost": "the body of a request does not reach the guest",
        "variables-lost": "configured variables do not reach the guest",
        "log-prefix": "log lines begin with [log] instead of [Function]",
        "errors-unrecorded": "a call that fails has no record",
        "user-lost": "the user ID in a token is ignored",
        "tokens-unchecked": "a token with a wrong signature is accepted",
        "expiry-unchecked": "an expired token is accepted",
        "start-unchecked": "a token that is not yet valid is accepted",
        "expiry-zero": "a token that expired at time 0 counts as one that never expires",
        "calls-skip-times": "calls of functions accept a token outside its validity period",
        "times-in-milliseconds": "a token's times are read as milliseconds, so valid ones expire",
        "always-insert": "a database trigger fires on INSERT, regardless of its configuration",
        "triggers-as-service": "a user's change calls functions with the service role",
        "trigger-fails-writer": "a failing trigger also fails the call that changed the row",
        "rollback-triggers": "rows of a statement that failed trigger functions",
        "queued-dropped": "a call is dropped while another one waits",
        "never-ticks": "nothing starts the scheduler",
        "anonymous-jobs": "scheduled calls run anonymously instead of with the service role",
        "slots-pile-up": "each missed scheduled run causes its own call",
        "restart-skips": "a run that became due while the runtime was down is dropped",
    },
    rows={
        "context-ignored": "db_query ignores the caller's identity",
        "reads-unfiltered": "a user reads all rows",
        "owner-like": "owners are compared by LIKE",
        "anonymous-let-in": "an anonymous query does not get status 401",
        "rows-given-away": "an update may give a row to another owner",
        "replaces-hidden": "a new row replaces another owner's row with the same key",
    },
    secrets={
        "pieces-leak": "only some substrings of a secret are redacted",
        "base64-shifted": "a secret that follows other bytes in base64 is not redacted",
        "error-unredacted": "the response of a failed call contains the secret",
        "output-unredacted": "the runtime's own output contains the secret",
        "config-unredacted": "the description of a function contains its secrets",
        "restart-forgets-secrets": "secrets are not redacted after a restart",
        "process-variables": "a guest can read the environment of the runtime's process",
    },
    deploy={
        "invalid-deployed": "an invalid module is accepted and fails only when it is called",
        "text-accepted": "the WebAssembly text format is accepted as a module",
        "any-size": "a module above 10 MB is accepted",
    },
)
