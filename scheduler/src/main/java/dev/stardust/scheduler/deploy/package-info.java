/**
 * The rules of deploys for volumes, dependencies and extra replicas, and the checks that a rollout runs on each VM.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.deploy;
