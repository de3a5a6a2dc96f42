/**
 * The host's client for the guest agent ({@code vm-actor/src/agent}): running commands, copying files and reading guest
 * metrics.
 */
package dev.stardust.vm.agent;
