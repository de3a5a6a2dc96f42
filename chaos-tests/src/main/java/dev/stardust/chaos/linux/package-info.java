/** Provides helpers for tests with Linux guests: a small container image and a pseudo-terminal. */
package dev.stardust.chaos.linux;
