/** The parts of {@code stardust bench cli}, which time whole commands as users type them. */
package dev.stardust.chaos.bench.cli;
