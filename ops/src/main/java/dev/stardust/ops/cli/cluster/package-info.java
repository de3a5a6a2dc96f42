/**
 * The commands for the whole cluster: status, settings, backups, encryption, storage, events, jobs and the dashboard.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.cluster;
