/** A node's settings, and the parts that it has as a member of a cluster. */
package dev.stardust.ops.member;
