/*
 * The guest's side of `stardust ssh` and `stardust port-forward`. The SSH server runs in the CLI, and starts the agent as a
 * command for each channel; see docs/internals/formats-agent.md.
 */
#ifndef STARDUST_SSH_H
#define STARDUST_SSH_H

/* Runs a service as that user, on the standard streams. Returns the exit code. */
int ssh_command(const char *service, const char *user, int count, char **arguments);

#endif
