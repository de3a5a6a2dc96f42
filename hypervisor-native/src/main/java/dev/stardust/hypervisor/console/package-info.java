/** Unix socket servers that let clients attach to a guest's console. */
package dev.stardust.hypervisor.console;
