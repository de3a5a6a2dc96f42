/** The self-checking {@code stardust demo}, and the local multi-process cluster that the demo and the tests share. */
package dev.stardust.ops.demo;
