/**
 * The commands for deployment files, Compose projects, deployments and their secrets.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.deploy;
