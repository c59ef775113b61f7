package io.millrace.cluster.replication;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.LocalDisk;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** The local disk with a configurable fsync delay. */
final class SlowDisk {

  private final Disk real = new LocalDisk();
  private volatile long syncMillis;

  /** Sets the delay of each later file fsync. */
  void syncTakes(long millis) {
    syncMillis = millis;
  }

  Disk disk() {
    return proxy(
        Disk.class,
        (proxy, method, arguments) -> {
          Object result = call(real, method, arguments);
          return result instanceof DiskFile file ? slow(file) : result;
        });
  }

  private DiskFile slow(DiskFile file) {
    return proxy(
        DiskFile.class,
        (proxy, method, arguments) -> {
          if (method.getName().equals("sync")) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(syncMillis));
          }
          return call(file, method, arguments);
        });
  }

  private static Object call(Object target, java.lang.reflect.Method method, Object[] arguments)
      throws Throwable {
    try {
      return method.invoke(target, arguments);
    } catch (InvocationTargetException e) {
      throw e.getCause();
    }
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }
}
