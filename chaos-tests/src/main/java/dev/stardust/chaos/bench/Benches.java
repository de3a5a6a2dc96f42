package dev.stardust.chaos.bench;

import dev.stardust.chaos.bench.cli.CliCommand;
import dev.stardust.chaos.bench.dashboard.DashboardCommand;
import dev.stardust.chaos.bench.density.DensityCommand;
import dev.stardust.chaos.bench.disks.DisksCommand;
import dev.stardust.chaos.bench.migrate.MigrateCommand;
import dev.stardust.chaos.bench.network.ClonesCommand;
import dev.stardust.chaos.bench.network.IngressCommand;
import dev.stardust.chaos.bench.network.NetworkCommand;
import dev.stardust.chaos.bench.sizes.SizesCommand;
import dev.stardust.chaos.bench.store.StoreCommand;
import dev.stardust.chaos.bench.vmm.VmmCommand;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;

/** Lists the subcommands of {@code stardust bench}. */
public final class Benches {
    private Benches() {}

    /** Returns the commands by name. */
    public static Map<String, Callable<Integer>> all() {
        Map<String, Callable<Integer>> all = new TreeMap<>();
        all.put("cli", new CliCommand());
        all.put("clones", new ClonesCommand());
        all.put("cluster", new ClusterCommand());
        all.put("copy", new CopyCommand());
        all.put("dashboard", new DashboardCommand());
        all.put("density", new DensityCommand());
        all.put("disks", new DisksCommand());
        all.put("docker-api", new DockerApiCommand());
        all.put("ingress", new IngressCommand());
        all.put("exits", new ExitsCommand());
        all.put("hotplug", new HotplugCommand());
        all.put("logs", new LogRateCommand());
        all.put("memory", new MemoryBenchCommand());
        all.put("migrate", new MigrateCommand());
        all.put("network", new NetworkCommand());
        all.put("podman", new PodmanCommand());
        all.put("sizes", new SizesCommand());
        all.put("starts", new StartsCommand());
        all.put("state", new StateCommand());
        all.put("store", new StoreCommand());
        all.put("tokens", new TokensCommand());
        all.put("versions", new VersionsCommand());
        all.put("vmm", new VmmCommand());
        return all;
    }
}
