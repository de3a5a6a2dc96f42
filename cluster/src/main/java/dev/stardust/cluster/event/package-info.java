/** Each host's event log, and the actor that serves it to other hosts. */
package dev.stardust.cluster.event;
