package dev.stardust.ops.cli;

import dev.stardust.ops.cli.context.ShortForms;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Lists the commands that the resident JVM runs. They only call the API and read small files. Commands that write
 * files or start programs get a plain JVM, which has the caller's umask, limits and descriptors.
 */
final class ResidentCommands {
    /** Each is a command with all its subcommands, or one subcommand. */
    static final Set<String> ALL = Set.of(
            """
            attach, audit, balloon, base, clone, commit, deploy, deployment, device, df, drain, events, exec, explain, gc, help,
            ingress, inspect, job, kill, logs, memory, migrate, network, pause, plan, port, prune, ps, rebalance, reset, restart,
            rm, run, sleep, start, stats, stop, tier, top, unpause, update, validate, wait, wake, whoami,
            cluster backup, cluster backups, cluster buckets, cluster check, cluster restore, cluster set, cluster status,
            image history, image ls, image pull, image rm, image tag,
            kernel ls, kernel rm, kernel set, kernel set-default,
            node drain, node inspect, node label, node ls, node ready, node rm,
            secret ls, secret rm, secure-boot approve, secure-boot ls, secure-boot untrust,
            snapshot create, snapshot diff, snapshot inspect, snapshot ls, snapshot protect, snapshot prune, snapshot restore,
            snapshot rm, snapshot unprotect, token create, token ls, token revoke,
            volume clone, volume create, volume inspect, volume ls, volume move, volume reset, volume resize, volume rm,
            volume snapshot, volume update"""
                    .split(",\\s"));

    private static final Pattern HELP = Pattern.compile("([a-z][a-z-]*\0){0,3}(-h|--help|-V|--version)");

    private ResidentCommands() {}

    static boolean includes(String... typed) {
        String[] args = ShortForms.spelledOut(typed);
        if (args.length == 0 || Main.worksOnStore(args)) {
            return false;
        }
        return ALL.contains(args[0])
                || (args.length > 1 && ALL.contains(args[0] + " " + args[1]))
                || HELP.matcher(String.join("\0", args)).matches();
    }
}
