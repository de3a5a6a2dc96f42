/**
 * The state machines that keep the copies of a replicated disk equal. They use no clock, network or file, so that the
 * simulation runs them unchanged.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.storage.mirror.core;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
