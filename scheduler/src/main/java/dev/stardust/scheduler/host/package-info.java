/** What each host does so that the cluster can look after its VMs: fences, guards, what the leader has given it or taken away. */
package dev.stardust.scheduler.host;
