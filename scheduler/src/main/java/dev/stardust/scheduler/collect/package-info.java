/** Gives back, on all hosts, the space of chunks that nothing needs. */
package dev.stardust.scheduler.collect;
