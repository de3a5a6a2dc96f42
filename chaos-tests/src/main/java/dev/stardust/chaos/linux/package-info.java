/**
 * Provides helpers for tests with Linux guests: a small container image, a pseudo-terminal, and a shell for the
 * commands of the manual.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.linux;
