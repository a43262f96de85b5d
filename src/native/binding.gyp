{
  'variables': {
    'warnings': ['-std=gnu11', '-Wall', '-Wextra', '-Wno-missing-field-initializers', '-fvisibility=hidden'],
  },
  'target_defaults': {
    'defines': ['NAPI_VERSION=8'],
    'cflags': ['<@(warnings)'],
    'xcode_settings': {'OTHER_CFLAGS': ['<@(warnings)']},
  },
  'targets': [
    {
      'target_name': 'preforkd',
      'sources': [
        'preforkd.c',
        'addresses.c',
        'byte-locks.c',
        'descriptors.c',
        'event-loop.c',
        'heap-limit.c',
        'inspector.c',
        'options.c',
        'poll-end.c',
        'processes.c',
        'sockets.c',
        'spawn.c',
        'stack.c',
        'watch.c',
      ],
    },
    {
      'target_name': 'launch',
      'type': 'executable',
      'sources': ['launch.c', 'filter.c'],
      # It is linked as if it were C++; without this it loads that library, which costs as much as it does itself.
      'conditions': [['OS!="mac"', {'ldflags': ['-Wl,--as-needed']}]],
    },
    {
      'target_name': 'herd',
      'sources': ['../tools/herd/lab/native/herd.c'],
      'include_dirs': ['.'],
      'conditions': [['OS!="linux"', {'type': 'none'}]],
    },
  ],
}
