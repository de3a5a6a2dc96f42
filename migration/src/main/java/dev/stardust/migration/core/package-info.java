/** The live migration protocol, as source and target state machines that do no I/O. */
package dev.stardust.migration.core;
