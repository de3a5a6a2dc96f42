/** The actor and drivers that connect the live migration state machines to a host's workers, files and peers. */
package dev.stardust.migration.actor;
