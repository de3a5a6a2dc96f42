/** Creates network namespaces on a bridge, so that one machine can stand in for several hosts. */
package dev.stardust.chaos.net;
