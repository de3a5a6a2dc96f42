package dev.stardust.ops.cli.node;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Checks;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.setup.launch.ProductVersion;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;

/** The checks of {@code stardust doctor} that compare a host with this machine. */
final class RemoteHostChecks {
    private static final long MAX_SKEW_MS = 2_000;
    private static final String UPGRADE =
            "stardust down && stardust up  # after installing the same version everywhere";

    private RemoteHostChecks() {}

    /** Returns a node's own findings, and compares its clock and version with this command's. */
    static List<Finding> ofHost(Supplier<Checks.HostReport> request) {
        long sentMs = System.currentTimeMillis();
        Checks.HostReport report;
        try {
            report = request.get();
        } catch (CliException e) {
            return List.of(Finding.error(
                    "ports",
                    "cannot check the host from this machine: " + e.getMessage(),
                    "stardust doctor  # on that host"));
        }
        // The node read its clock at some time between the request and the response.
        long aheadMs = report.timeMs() - System.currentTimeMillis();
        long skewMs = Math.max(aheadMs, sentMs - report.timeMs());
        List<Finding> findings = new ArrayList<>(report.findings());
        findings.add(
                skewMs <= MAX_SKEW_MS
                        ? Finding.ok("clock", "agrees with this machine's clock")
                        : Finding.warning(
                                "clock",
                                "the clock is " + skewMs / 1000 + " s " + (aheadMs > 0 ? "ahead of" : "behind")
                                        + " this machine's clock",
                                "sudo timedatectl set-ntp true  # on both machines"));
        findings.add(
                report.version().equals(ProductVersion.text())
                        ? Finding.ok("versions", report.version())
                        : Finding.warning(
                                "versions",
                                "the node runs " + report.version() + ", but this command is " + ProductVersion.text(),
                                UPGRADE));
        return findings;
    }
}
