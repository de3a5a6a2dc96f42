package dev.stardust.ops.setup;

import dev.stardust.ops.setup.launch.ProductVersion;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Describes this machine for a bug report. It reads only the listed sources, so that a report holds no secrets: no
 * environment, settings, logs or kernel command line.
 */
public final class SystemFacts {
    private static final String ALL = ".*";
    private static final List<String> KVM_PARAMETERS = List.of(
            "kvm/tdp_mmu",
            "kvm/ignore_msrs",
            "kvm_intel/ept",
            "kvm_intel/unrestricted_guest",
            "kvm_intel/enable_apicv",
            "kvm_intel/pml",
            "kvm_amd/npt",
            "kvm_amd/avic");

    private SystemFacts() {}

    /** Returns the facts by name, without those that this machine lacks. */
    public static Map<String, String> collect() {
        Map<String, String> facts = new LinkedHashMap<>();
        facts.put("stardust", ProductVersion.text());
        facts.put("java", System.getProperty("java.vendor") + " " + Runtime.version());
        facts.put(
                "system",
                System.getProperty("os.name") + " " + System.getProperty("os.version") + " "
                        + System.getProperty("os.arch"));
        facts.put("kernel build", lines("/proc/sys/kernel/version", ALL));
        facts.put("distribution", lines("/etc/os-release", "PRETTY_NAME=.*"));
        facts.put("machine", lines("/sys/class/dmi/id/product_name", ALL));
        facts.put("cpus", Integer.toString(Runtime.getRuntime().availableProcessors()));
        facts.put(
                "cpu",
                lines(
                        "/proc/cpuinfo",
                        "(vendor_id|cpu family|model|model name|stepping|microcode|flags|vmx flags|bugs|address sizes)\\s*:.*"));
        facts.put("memory", lines("/proc/meminfo", "(MemTotal|MemAvailable|SwapTotal):.*"));
        facts.put("load", lines("/proc/loadavg", ALL));
        facts.put("clock source", lines("/sys/devices/system/clocksource/clocksource0/current_clocksource", ALL));
        facts.put("huge pages", lines("/sys/kernel/mm/transparent_hugepage/enabled", ALL));
        facts.put("security modules", lines("/sys/kernel/security/lsm", ALL));
        KVM_PARAMETERS.forEach(name -> facts.put(name, lines("/sys/module/" + name.replace("/", "/parameters/"), ALL)));
        facts.values().removeIf(String::isEmpty);
        return facts;
    }

    private static String lines(String file, String pattern) {
        try {
            return Files.readAllLines(Path.of(file), StandardCharsets.ISO_8859_1).stream()
                    .filter(line -> line.matches(pattern))
                    .map(line -> line.replaceAll("\\s+", " "))
                    .distinct()
                    .collect(Collectors.joining("\n"));
        } catch (IOException e) {
            return "";
        }
    }
}
