/** Locates the Stardust installation, starts node JVMs and manages their API token file. */
package dev.stardust.ops.launch;
