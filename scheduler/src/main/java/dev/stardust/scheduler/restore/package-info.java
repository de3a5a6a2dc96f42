/**
 * Plans and executes the restores and clones of whole deployments.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.restore;
