/**
 * Parses and validates deployment files into a {@link dev.stardust.vm.spec.DeploymentSpec}, with one {@link
 * dev.stardust.vm.spec.VmSpec} per VM.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.spec;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
