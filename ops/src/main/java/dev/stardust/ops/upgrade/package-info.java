/**
 * What this version does about earlier releases: it refuses nodes and workers that are too old, deletes files that only
 * they used, and recognizes the old agents inside saved guests.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.upgrade;
