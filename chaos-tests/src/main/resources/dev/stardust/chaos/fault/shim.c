/* Preloaded into a node under test: shifts its wall clock and delays its syncs, as set in the file $STARDUST_SHIM (Shim.java). */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define NAP_MS 10
/* No machine has been up for 31 years: a later deadline must be wall-clock time. */
#define LONGEST_UPTIME_S 1000000000

struct dials {
	atomic_long shift_s, sync_ms, delayed_syncs;
};

static struct dials *dials;
static void *(*real_dlsym)(void *, const char *);
static int (*real_clock_gettime)(clockid_t, struct timespec *);
static int (*real_timedwait)(pthread_cond_t *, pthread_mutex_t *, const struct timespec *);

/* Also called from the wrappers, because another library's constructor may use them before this one has run. */
__attribute__((constructor)) static void begin(void)
{
	if (dials)
		return;
	real_dlsym = dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.2.5");
	real_clock_gettime = dlvsym(RTLD_NEXT, "clock_gettime", "GLIBC_2.17");
	real_timedwait = dlvsym(RTLD_NEXT, "pthread_cond_timedwait", "GLIBC_2.3.2");
	const char *path = getenv("STARDUST_SHIM");
	int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
	dials = mmap(NULL, sizeof *dials, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (dials == MAP_FAILED || !real_dlsym || !real_clock_gettime || !real_timedwait)
		abort();
	close(fd);
	unsetenv("LD_PRELOAD"); /* confined child processes cannot open this library */
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
	begin();
	int result = real_clock_gettime(clock, now);
	if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
		now->tv_sec += dials->shift_s;
	return result;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
	(void)zone;
	struct timespec exact;
	clock_gettime(CLOCK_REALTIME, &exact);
	*now = (struct timeval){exact.tv_sec, exact.tv_nsec / 1000};
	return 0;
}

/* The kernel knows nothing of the shift: without this, LockSupport.parkUntil would spin or oversleep. */
int pthread_cond_timedwait(pthread_cond_t *restrict condition, pthread_mutex_t *restrict mutex, const struct timespec *restrict until)
{
	begin();
	struct timespec truly = *until;
	if (truly.tv_sec > LONGEST_UPTIME_S)
		truly.tv_sec -= dials->shift_s;
	return real_timedwait(condition, mutex, &truly);
}

/* Sleeps in short steps, so that the sync returns as soon as the delay is switched off. */
static int sync_late(long call, int fd)
{
	begin();
	if (dials->sync_ms > 0)
		dials->delayed_syncs++;
	for (long ms = 0; ms < dials->sync_ms; ms += NAP_MS)
		usleep(NAP_MS * 1000);
	return (int)syscall(call, fd);
}

int fsync(int fd)
{
	return sync_late(SYS_fsync, fd);
}

int fdatasync(int fd)
{
	return sync_late(SYS_fdatasync, fd);
}

/* The chunk store looks up functions on libc's handle, which would bypass a preloaded library. */
void *dlsym(void *restrict library, const char *restrict name)
{
	begin();
	if (strcmp(name, "fsync") == 0)
		return fsync;
	if (strcmp(name, "fdatasync") == 0)
		return fdatasync;
	return real_dlsym(library, name); /* a tail call with -O2: RTLD_NEXT depends on the caller */
}
