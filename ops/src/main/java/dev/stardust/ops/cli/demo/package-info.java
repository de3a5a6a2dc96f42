/**
 * The self-checking {@code stardust demo}, and the local multi-process cluster that the demo and the tests share.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.demo;
