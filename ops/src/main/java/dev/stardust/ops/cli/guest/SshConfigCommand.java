package dev.stardust.ops.cli.guest;

import dev.stardust.ops.cli.support.NodeOptions;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "ssh-config",
        mixinStandardHelpOptions = true,
        description = {
            "Print an OpenSSH configuration for VMs.",
            "Add it to ~/.ssh/config. Then ssh, scp, sftp, rsync, Ansible and editors reach each VM as VM.stardust."
                    + " It names the node and the token file only if options or variables select them. Otherwise each"
                    + " connection uses the current context."
        },
        footer = {"stardust ssh-config", "stardust ssh-config web db"})
public final class SshConfigCommand implements Callable<Integer> {
    @Mixin
    private NodeOptions node;

    @Parameters(
            arity = "0..*",
            paramLabel = "VM",
            description = "VMs to configure under their own names, without .stardust (default: *.stardust).")
    private List<String> vms = List.of();

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        vms.forEach(SshConfig::vmOf); // Rejects names that would be patterns.
        String patterns = vms.isEmpty() ? "*" + SshConfig.SUFFIX : String.join(" ", vms);
        SshConfig.forHosts(patterns, node).lines().forEach(spec.commandLine().getOut()::println);
        return 0;
    }
}
