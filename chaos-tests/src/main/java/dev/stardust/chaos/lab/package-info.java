/**
 * Tests Stardust's VMM with unmodified Linux guests. On a host without hardware KVM, the tests run in a lab machine: a
 * QEMU that emulates an AMD CPU with virtualization.
 *
 * <p>{@code LinuxRun} builds the images and starts {@code LabMain}, in the lab machine or directly on the host. {@code
 * LabMain} runs the cases in {@code LinuxCases} and prints a {@code Marker} line for each. See
 * docs/internals/testing.md.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.lab;
