/* Guest garbage collection. The host runs it as a process of its own, so a runtime that hangs cannot block the agent. */
#ifndef STARDUST_GC_H
#define STARDUST_GC_H

/* Runs `--gc init|collect TIMEOUT_MS` and returns its exit code. docs/internals/formats-agent.md describes the output. */
int gc_command(const char *verb, const char *timeout_ms);

#endif
