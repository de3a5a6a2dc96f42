/**
 * The services that the VMs of a host share, such as cached boots, snapshots and guest sessions, and the interface of
 * the hooks.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.host.service;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
