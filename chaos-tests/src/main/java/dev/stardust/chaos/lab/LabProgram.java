package dev.stardust.chaos.lab;

import dev.stardust.hypervisor.libc.JvmOptions;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Builds the JVM arguments that start {@link LabMain}, in a lab machine or directly on a host. */
final class LabProgram {
    /** Options for the fastest start on a slow CPU: one compiler, one collector thread and no bytecode verification. */
    private static final List<String> FLAGS = List.of(
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-XX:-UsePerfData",
            "-XX:+UnlockDiagnosticVMOptions",
            "-XX:-BytecodeVerificationRemote",
            "-XX:MetaspaceSize=128m",
            "-Xshare:auto",
            "-Xms256m",
            "-Xmx512m",
            "-Dstardust.election.ms=5000", // voters may take seconds to respond here
            "-Dstardust.rest.ms=40"); // each wake-up preempts a guest, which is expensive under emulation

    private LabProgram() {}

    /** The arguments of {@code java}, without the cases' names. */
    static List<String> arguments(List<String> classPath, GuestFiles guest) {
        List<String> arguments = new ArrayList<>(FLAGS);
        arguments.addAll(JvmOptions.ofNative());
        arguments.addAll(List.of("-cp", String.join(":", classPath), LabMain.class.getName()));
        for (Path file : List.of(guest.bzImage(), guest.vmlinux(), guest.initramfs(), guest.discs(), guest.result())) {
            arguments.add(file.toString());
        }
        return arguments;
    }
}
